// The building blocks of the page.
import { h } from './vendor/preact.mjs'
import { useEffect, useLayoutEffect, useRef, useState } from './vendor/hooks.mjs'
import htm from './vendor/htm.mjs'
import { link, Name } from './api.js'
import { Icon } from './icons.js'
import { sentence, size, visible } from './words.js'

export const html = htm.bind(h)
export { Icon }

export const sleep = ms => new Promise(done => setTimeout(done, ms))

// The page has one dialog and one notice at a time. Overlays shows them, and sets these functions.
let showDialog, showNotice

// open shows a component in the dialog. It gets the property close, whose argument becomes the result.
export const open = (Content, props = {}) => new Promise(done => showDialog({ Content, props, done }))

export const notify = (text, failed = false) => showNotice({ text, failed })

function Modal({ dialog }) {
  const ref = useRef()
  const result = useRef()
  useLayoutEffect(() => ref.current.showModal(), [])
  useEffect(() => () => dialog.done(result.current), []) // also if another dialog replaces it
  const closed = () => { showDialog(now => now === dialog ? null : now); dialog.done(result.current) }
  const close = value => { result.current = value; ref.current?.close() }
  return html`<dialog ref=${ref} tabindex="-1" aria-labelledby="dialog-title" onClose=${closed}><${dialog.Content} ...${dialog.props} close=${close} /></dialog>`
}

export function Overlays() {
  const [dialog, setDialog] = useState()
  const [notice, setNotice] = useState()
  showDialog = setDialog
  showNotice = setNotice
  useEffect(() => {
    const expire = () => setNotice(shown => shown === notice ? undefined : shown) // a newer one may come before the cleanup
    const timer = notice && !notice.failed && setTimeout(expire, 8000)
    return () => clearTimeout(timer)
  }, [notice])
  const box = useRef()
  useLayoutEffect(() => { // the notice moves to the top while it would cover the focused control
    const dodge = () => {
      box.current.classList.remove('top')
      const focused = document.activeElement?.closest('a, button, input, select, textarea')?.getBoundingClientRect()
      box.current.classList.toggle('top', focused?.bottom > box.current.getBoundingClientRect().top && focused.top < innerHeight)
    }
    if (!notice) return
    const types = ['focusin', 'scroll']
    dodge()
    types.forEach(type => document.addEventListener(type, dodge))
    return () => types.forEach(type => document.removeEventListener(type, dodge))
  }, [notice])
  return html`${dialog && html`<${Modal} key=${dialog.done} dialog=${dialog} />`}
    <div id="notice" ref=${box} role="status">${notice && html`<div class=${notice.failed ? 'bad' : 'good'}><${Icon} name=${notice.failed ? 'warn' : 'ok'} />
      <span>${notice.text}</span><button class="plain" aria-label="Dismiss" onClick=${() => setNotice()}><${Icon} name="close" /></button></div>`}</div>`
}

// useKeptOpen keeps Escape from closing the dialog while it has unsaved work, and calls refused instead. A browser lets a
// page refuse only one cancel event in a row, so the key is stopped too.
export function useKeptOpen(unsaved, refused) {
  useLayoutEffect(() => {
    if (!unsaved) return
    const keep = e => { if (e.type === 'cancel' || e.key === 'Escape') { e.preventDefault(); refused() } }
    const types = ['keydown', 'cancel']
    types.forEach(type => document.addEventListener(type, keep, true))
    return () => types.forEach(type => document.removeEventListener(type, keep, true))
  }, [unsaved])
}

// useAction runs an action once at a time. If it returns a text, that is shown as a notice.
function useAction(act, failed) {
  const [busy, setBusy] = useState(false)
  const run = async event => {
    event.preventDefault()
    if (busy || event.detail > 1) return // the second click of a double click may hit the next row
    setBusy(true)
    try {
      const done = await act(event)
      if (typeof done === 'string') notify(done)
    } catch (e) {
      failed(sentence(e.message))
    }
    setBusy(false)
  }
  return [busy, run]
}

// Button runs an action. With confirm, the properties of a Question, it asks first. It keeps the focus while it is busy.
export function Button({ act, confirm, icon, children, ...rest }) {
  const [busy, run] = useAction(async () => (!confirm || await ask(confirm)) && act(), text => notify(text, true))
  return html`<button type="button" ...${rest} aria-busy=${busy} onClick=${run}>${icon && html`<${Icon} name=${icon} />`}${children}</button>`
}

// forAll runs an action for each folder, even if some fail. Then it throws the first failure.
export async function forAll(folders, act) {
  const results = await Promise.allSettled(folders.map(act))
  const i = results.findIndex(r => r.reason), others = results.filter(r => r.reason).length - 1
  if (i >= 0) throw new Error(`${folders[i].name}${others ? ` and ${others} more` : ''}: ${results[i].reason.message}`)
}

// Form calls act with the values of its fields, and shows a failure in place. With close, it is the content of a dialog.
export function Form({ title, act, submit, danger, close, children }) {
  const [error, setError] = useState('')
  const [busy, run] = useAction(e => { setError(''); return act(Object.fromEntries(new FormData(e.currentTarget))) }, setError)
  return html`<form onSubmit=${run}>${title && html`<h2 id=${close && 'dialog-title'}>${title}</h2>`}${children}
    <${Failure} error=${error} />
    <div class="actions">${submit && html`<button class=${danger ? 'primary danger' : 'primary'} aria-busy=${busy}>${submit}</button>`}
      ${close && html`<button type="button" autofocus=${danger} onClick=${() => close()}>${submit ? 'Cancel' : 'Close'}</button>`}</div></form>`
}

const Question = ({ title, text, yes, danger, close }) => html`<${Form} title=${title} submit=${yes} danger=${danger} close=${close} act=${() => close(true)}><p>${text}</p><//>`

// ask returns true if the user confirms a Question.
export const ask = question => open(Question, question)

// Field is a labelled input, or a text area if it has rows.
export const Field = ({ label, hint, ...rest }) => html`<label class="field"><span>${label}</span>
  <${rest.rows ? 'textarea' : 'input'} spellcheck=${false} autocomplete="off" autocapitalize="off" ...${rest} />${hint && html`<small>${hint}</small>`}</label>`

// Choice is a labelled list. Its options map values to their texts.
export const Choice = ({ label, hint, options, value, set }) => html`<label class="field"><span>${label}</span>
  <select value=${value} onChange=${e => set(e.target.value)}>${Object.entries(options).map(([id, text]) => html`<option value=${id}>${text}</option>`)}</select>
  ${hint && html`<small>${hint}</small>`}</label>`

export const Check = ({ label, hint, ...rest }) => html`<label class="check"><input type="checkbox" ...${rest} /><span>${label}${hint && html`<br /><small>${hint}</small>`}</span></label>`

export const Back = () => html`<a class="back" href="#/"><${Icon} name="left" />Overview</a>`

export const Search = ({ label, value, set }) => html`<input type="search" aria-label=${label} placeholder=${label} value=${value} onInput=${e => set(e.target.value)} />`

// reveal, as a ref, scrolls a new message in a dialog into view.
export const reveal = element => { if (element?.closest('dialog')) element.scrollIntoView({ block: 'nearest' }) }

export const Failure = ({ error }) => error && html`<p ref=${reveal} class="note bad" role="alert"><${Icon} name="warn" /><span>${error}</span></p>`

export const Note = ({ children }) => html`<p class="note"><${Icon} name="info" /><span>${children}</span></p>`

export const Empty = ({ icon, title, children }) => html`<div class="empty"><${Icon} name=${icon} /><b>${title}</b>${children}</div>`

export const Path = ({ text }) => html`<bdi class="path">${visible(text)}</bdi>`

export const Pill = ({ verdict }) => html`<span class=${'pill ' + verdict.level}>${verdict.label}</span>`

// A Row is a folder or a machine, with a line about it.
export const Row = ({ icon, href, name, title, note, verdict, children }) => html`<li><span class=${verdict.level}><${Icon} name=${icon} /></span>
  <div class="about" title=${title}><a href=${href}><bdi>${name}</bdi></a>${typeof note === 'string' ? html`<small>${note}</small>` : note}</div>
  <${Pill} verdict=${verdict} />${children}</li>`

// useLoad returns {data} or {error} from load, and {} until then. It loads again when a value in inputs changes, which the
// user has chosen, or when version does, which follows the folder. Loads never overlap, and those for a new version
// leave the daemon idle most of the time.
export function useLoad(load, inputs, version) {
  const [result, setResult] = useState({})
  const job = useRef({ rested: 0 }).current
  const key = JSON.stringify(inputs)
  Object.assign(job, { load, key, version })
  useEffect(() => () => { job.gone = true }, [])
  useEffect(() => {
    if (job.running) return
    job.running = true
    ;(async () => {
      while (!job.gone && (job.loaded?.key !== job.key || job.loaded.version !== job.version)) {
        if (job.loaded?.key === job.key && performance.now() < job.rested) { await sleep(50); continue }
        const began = performance.now()
        job.loaded = { key: job.key, version: job.version }
        setResult(await job.load().then(data => ({ data }), e => ({ error: sentence(e.message) })))
        job.rested = performance.now() + 300 + 3 * (performance.now() - began)
      }
      job.running = false
    })()
  }, [key, version])
  return result
}

// useTick returns a version for useLoad that changes every two seconds.
export function useTick() {
  const [tick, setTick] = useState(0)
  useEffect(() => { const timer = setInterval(() => setTick(n => n + 1), 2000); return () => clearInterval(timer) }, [])
  return tick
}

// useVisitState is useState for a value that the browser's Back and Forward bring back.
export function useVisitState(name, initial) {
  const [value, set] = useState(history.state?.[name] ?? initial)
  useEffect(() => { // between two entries with one address, the component stays
    const { hash } = location, restore = () => { if (location.hash === hash) set(history.state?.[name] ?? initial) }
    addEventListener('popstate', restore)
    return () => removeEventListener('popstate', restore)
  }, [])
  return [value, next => {
    set(next)
    try { history.replaceState({ ...history.state, [name]: next }, '') } catch {} // Safari limits how often
  }]
}

// useList loads a page of a long list. The server reuses its snapshot of the list until version changes. The list is
// loaded again if choice does.
export function useList(load, version, choice) {
  const [{ search, offset }, set] = useVisitState('list', { search: '', offset: 0 })
  const [visit] = useState(Math.random)
  const result = useLoad(() => load({ search, offset, snapshot: `${visit} ${version}` }), [search, offset, choice], version)
  return { ...result, search, setSearch: search => set({ search, offset: 0 }), setOffset: offset => set({ search, offset }) }
}

// useKeptFocus returns the properties of a list. When its focused row goes, the row that takes its place gets the focus,
// on the control that matches first. If the whole list goes with the focused control, the tab gets it.
export function useKeptFocus(first) {
  const ref = useRef(), last = useRef()
  useEffect(() => {
    const note = ({ target }) => { if (target.closest('#tab')) last.current = { target, at: [...ref.current?.children || []].indexOf(target.closest('li')) } }
    document.addEventListener('focusin', note)
    return () => document.removeEventListener('focusin', note)
  }, [])
  useLayoutEffect(() => {
    if (!last.current || last.current.target.isConnected || document.activeElement !== document.body) return
    const rows = [...ref.current?.children || []], row = rows[last.current.at] || rows.at(-1)
    last.current = null
    ;(row?.querySelector(first) || row?.querySelector('input:enabled') || document.getElementById('tab')).focus({ preventScroll: true })
  })
  return { ref }
}

// rescueFocus keeps the focus from falling to the body when its element goes. It moves to the dialog or the section that
// had the element, or else to the heading.
export function rescueFocus() {
  let path = []
  document.addEventListener('focusin', e => { path = e.composedPath().filter(it => it instanceof Element) })
  new MutationObserver(() => {
    if (!path[0] || path[0].isConnected || document.activeElement !== document.body) return
    const around = path.find(it => it.isConnected && it.matches('[tabindex]'))
    ;(document.querySelector('dialog[open]') || around || document.querySelector('h1'))?.focus({ preventScroll: true })
  }).observe(document.body, { childList: true, subtree: true })
}

// ignoreHeldEnter makes one press of Enter act once. While the key is held, the focus may move to the next row's button,
// or to the answer to a question.
export const ignoreHeldEnter = () => document.addEventListener('keydown', e => {
  if (e.repeat && e.key === 'Enter' && !e.target.matches('textarea')) e.preventDefault()
}, true)

// Pending stands in for a result of useLoad that has no data.
export const Pending = ({ of }) => of.error ? html`<${Failure} error=${of.error} />` : !of.data && html`<p class="loading" role="status">Loading…</p>`

const Pager = ({ text, previous, next }) => (previous || next) && html`<nav class="pager" aria-label="Pages"><span>${text}</span>
  <button aria-disabled=${!previous} onClick=${previous || undefined}>Previous</button><button aria-disabled=${!next} onClick=${next || undefined}>Next</button></nav>`

const pageSize = 50 // as in listing.go

// Pages is the Pager of a result of useList.
export function Pages({ list }) {
  const { offset, rows, total, more } = list.data
  const end = offset + rows.length
  return html`<${Pager} text=${`${(offset + 1).toLocaleString()}–${end.toLocaleString()} of ${total.toLocaleString()}${more ? ' or more' : ''}`}
    previous=${offset > 0 && (() => list.setOffset(offset - pageSize))} next=${end < total && (() => list.setOffset(end))} />`
}

// Trail links to the directories above a path.
export const Trail = ({ folder, tab, name }) => html`<nav class="trail" aria-label="Path">
  ${[new Name(), ...name.trail].map(n => html`<a key=${n.encoded} href=${link(folder, tab, n)} aria-current=${n.encoded === name.encoded && 'location'}>
    <${Path} text=${n.encoded ? n.base : folder.name} /></a>`)}</nav>`

// Graph draws the transfer rates of the last two minutes. Each sample is [sent, received].
export function Graph({ rates, title = 'Transfer rate in the last two minutes' }) {
  const top = Math.max(16384, ...rates.flat())
  const line = i => rates.map((r, x) => `${x},${(29 - 27 * r[i] / top).toFixed(1)}`).join(' ')
  const [sent, received] = rates.at(-1)
  return html`<div class="graph" title=${title}>
    <svg viewBox=${`0 0 ${rates.length - 1} 30`} preserveAspectRatio="none" role="img" aria-label=${title}>
      ${['up', 'down'].map((way, i) => html`<g class=${way}><polygon points=${`0,30 ${line(i)} ${rates.length - 1},30`} /><polyline points=${line(i)} /></g>`)}</svg>
    <div><span class="down" aria-label="Receiving">↓ ${size(received)}/s</span><span class="up" aria-label="Sending">↑ ${size(sent)}/s</span></div></div>`
}
