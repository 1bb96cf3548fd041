// Compares two versions of a text side by side, and merges them.
import { useMemo, useRef, useState } from './vendor/hooks.mjs'
import { get, upload, Name } from './api.js'
import { drafts, useDraft } from './drafts.js'
import { html, open, useKeptOpen, Button, Failure, Field, Form, Path } from './parts.js'
import { author, count, side, visible, whose } from './words.js'

// choice is the side that a part takes: the user's choice, or the only side that has changed it. '' is undecided.
const choice = (p, picked) => picked || (p.by_mine && p.by_theirs ? '' : p.by_theirs ? 'theirs' : 'mine')

const afterLineEnd = /(?<=\n|\r(?!\n))/
const asShown = text => text.replace(/\r\n?/g, '\n') // a text area has only \n
const endOf = text => text.match(/\r\n?|\n/)?.[0]
const textOf = (parts, which) => parts.map(p => p[which]).join('')

// chosen is the text that a part becomes. An undecided part gets conflict markers, with the names of the sides. Unlike
// git's, the one in the middle has words, which tell it from the line under a heading.
function chosen(p, which, { order: [left, right], names, end }) {
  const line = text => text && !/[\r\n]$/.test(text) ? text + end : text
  if (which === 'both') return line(p[left]) + p[right]
  return which ? p[which] : [`<<<<<<< ${names[left]}`, p[left], `======= above: ${names[left]}; below: ${names[right]}`, p[right], `>>>>>>> ${names[right]}`].map(line).join('')
}

// markersIn returns the lines that have conflict markers. The text has only \n.
function markersIn(text) {
  const starts = new Set(Array.from(text.matchAll(/<{7}|>{7}|={7} above/g), m => text.lastIndexOf('\n', m.index) + 1))
  return [...starts].map(start => text.slice(start).split('\n', 1)[0])
}

const context = 3 // unchanged lines that are shown around a change

function Equal({ text }) {
  const lines = text.split('\n')
  if (lines.length <= 2 * context + 2) return html`<pre class="quiet">${text}</pre>`
  return html`<pre class="quiet">${lines.slice(0, context).join('\n')}</pre>
    <details><summary>${lines.length - 1 - 2 * context} unchanged lines</summary><pre class="quiet">${lines.slice(context, -context - 1).join('\n')}</pre></details>
    <pre class="quiet">${lines.slice(-context - 1).join('\n')}</pre>`
}

// replaced returns the texts of the parts once their whole has become value. What is new goes to the part in which the
// change begins.
function replaced(texts, value) {
  const old = texts.join(''), [start, tail] = commonEnds(old, value)
  const moved = at => at <= start ? at : Math.max(at, old.length - tail) + value.length - old.length
  let end = 0
  return texts.map((text, i) => {
    const from = moved(end)
    end += text.length
    return value.slice(from, i === texts.length - 1 ? undefined : moved(end))
  })
}

// commonEnds returns how many characters two texts share at their start, and after that at their end.
function commonEnds(a, b) {
  const most = Math.min(a.length, b.length)
  let start = 0, tail = 0
  for (const step of [4096, 1]) while (start + step <= most && a.slice(start, start + step) === b.slice(start, start + step)) start += step
  const before = (text, step) => text.slice(text.length - tail - step, text.length - tail)
  for (const step of [4096, 1]) while (tail + step <= most - start && before(a, step) === before(b, step)) tail += step
  return [start, tail]
}

// withLineEnds returns the text old once its text area has the value shown. Each line keeps its end, also if it is pasted
// over itself. A new line gets the end of the line at which it is typed.
function withLineEnds(old, shown, usual) {
  const before = asShown(old), [start, tail] = commonEnds(before, shown)
  const offset = n => { for (let at = old.indexOf('\r\n'); at >= 0 && at < n; at = old.indexOf('\r\n', at + 2)) n++; return n }
  const from = offset(start), to = offset(before.length - tail), first = before.slice(0, start).lastIndexOf('\n') + 1
  const ends = Map.groupBy(old.slice(offset(first), to).split(afterLineEnd), asShown)
  const end = endOf(old.slice(from)) || usual
  const typed = shown.slice(first, shown.length - tail).split(afterLineEnd).map(line => ends.get(line)?.shift() ?? line.replace('\n', end))
  return old.slice(0, offset(first)) + typed.join('') + old.slice(to)
}

const versionsOf = ({ conflict }) => ({ mine: conflict.mine, theirs: conflict.copies[0] })

// styleOf returns how chosen writes the parts of some sides.
function styleOf(sides, order) {
  const { mine, theirs } = versionsOf(sides)
  return { order, names: { mine: side(mine), theirs: side(theirs) }, end: endOf(textOf(sides.parts, 'mine') + textOf(sides.parts, 'theirs')) || '\n' }
}

// caughtUp returns the draft for a merged text if one of its versions has changed since it was loaded, and else nothing.
// The text gets those changes, with conflict markers where it has changed the same lines.
async function caughtUp(folder, { sides: old, order }, text) {
  const sides = await get(folder, 'merge', { path: Name.of(versionsOf(old).theirs) })
  const changed = order.filter(which => versionsOf(sides)[which].hash !== versionsOf(old)[which].hash)
  if (changed.length === 0 || !sides.parts) return
  const style = styleOf(sides, order)
  for (const which of changed) {
    const parts = await upload(folder, 'align', {}, JSON.stringify({ base: textOf(old.parts, which), mine: text, theirs: textOf(sides.parts, which) }))
    const names = { mine: 'your merge', theirs: 'the new change from ' + whose(versionsOf(sides)[which]) }
    text = parts.map(p => chosen(p, choice(p), { ...style, order: ['mine', 'theirs'], names })).join('')
  }
  return { sides, order, picks: {}, typed: replaced(sides.parts.map(p => chosen(p, choice(p), style)), text) }
}

// saveAs has the browser save a text as a file.
function saveAs(name, text) {
  const href = URL.createObjectURL(new Blob([text], { type: 'application/octet-stream' }))
  Object.assign(document.createElement('a'), { href, download: name }).click()
}

const Rows = ({ children }) => children // Preact skips a component whose element is the same as before

// LongField edits a text in sections of whole lines, because a browser needs time for all of a text area at each key.
// Typing moves no line to another section, so the caret stays where it is.
function LongField({ label, hint, value, set, ...rest }) {
  const sections = useRef([''])
  if (sections.current.join('') !== value) sections.current = value.match(/[^]{1,100000}[^\n]*\n?/g) ?? ['']
  return sections.current.map((text, i, { length }) => html`<${Field} key=${i} value=${text} ...${rest}
    label=${length > 1 ? `${label}, section ${i + 1} of ${length}` : label} hint=${i === length - 1 && hint}
    onInput=${e => set((sections.current = sections.current.with(i, e.target.value)).join(''))} />`)
}

const draftsOf = folder => `merge ${folder.path}\n`
const isUnsaved = ({ picks, typed }) => !!typed || Object.keys(picks).length > 0

// Editor is the content of a dialog. Its children appear below the headings of the sides.
export function Editor({ folder, sides: loaded, order: columns, close, children }) {
  // typed has the text of each part, once the user has typed.
  const [draft, set] = useDraft(draftsOf(folder) + Name.of(versionsOf(loaded).theirs).encoded, { sides: loaded, order: columns, picks: {} }, isUnsaved)
  const [{ note, leaving, failed, saving }, show] = useState({})
  const { sides, sides: { conflict, parts }, order, picks, typed } = draft
  // A text may have megabytes and hundreds of parts, so a key repeats only the work that depends on it.
  const versions = versionsOf(sides), style = useMemo(() => styleOf(sides, order), [sides])
  const made = useMemo(() => parts.map((p, i) => chosen(p, choice(p, picks[i]), style)), [sides, picks])
  const ownMarkers = useMemo(() => new Set(order.flatMap(which => markersIn(asShown(textOf(parts, which))))), [sides])
  const whole = (typed ?? made).join(''), shown = asShown(whole)
  const markers = typed ? markersIn(shown).filter(line => !ownMarkers.has(line)) : []
  const undecided = typed ? markers.filter(line => line.includes('<<<<<<<')).length || Math.min(markers.length, 1) : parts.filter((p, i) => !choice(p, picks[i])).length
  const leave = () => { set({ sides, order, picks: {} }); close() }
  const cancel = () => isUnsaved(draft) ? show(now => ({ ...now, note: 'You have edited the merged file. Save it, or discard your edits.', leaving: true })) : close()
  useKeptOpen(isUnsaved(draft), cancel)
  const choose = useRef()
  choose.current = (i, which) => {
    if (saving) return
    const after = chosen(parts[i], which, style)
    if (typed && !typed[i].includes(made[i])) return show({ note: 'You have edited these lines, so they stay as they are. Change them in the merged file.' })
    show({})
    set({ ...draft, picks: { ...picks, [i]: which }, typed: typed?.with(i, typed[i].replace(made[i], () => after)) })
  }
  const type = value => {
    show({})
    set(now => { const texts = now.typed ?? made; return { ...now, typed: replaced(texts, withLineEnds(texts.join(''), value, style.end)) } })
  }
  const pick = (i, which, label, name) => html`<button type="button" aria-pressed=${choice(parts[i], picks[i]) === which} aria-label=${name}
    onClick=${() => choose.current(i, which)}>${label}</button>`
  const rows = useMemo(() => html`<${Rows}>${parts.map((p, i) => p.by_mine || p.by_theirs ? html`<div key=${i} class="sides">
      ${order.map(which => html`<div class=${p['by_' + which] ? 'side changed' : 'side'}><pre>${p[which] || html`<i>no lines</i>`}</pre>
        ${pick(i, which, 'Use these lines', `Use these lines from ${author(versions[which])}`)}</div>`)}
      ${pick(i, 'both', 'Use both')}</div>` : html`<${Equal} key=${i} text=${p.mine} />`)}<//>`, [sides, picks])
  const save = async () => {
    if (undecided && typed) throw new Error(`The merged file still has the conflict marker “${markers[0]}”. Choose the lines to keep, or remove the markers.`)
    if (undecided) throw new Error(`Both machines changed ${count(undecided, 'place')}. Choose the lines to keep, or edit the merged file.`)
    const { mine, theirs } = versions
    show({ saving: true })
    try {
      await upload(folder, 'v1/conflicts/merged', { path: Name.of(conflict), mine: mine.hash, copy: Name.of(theirs), theirs: theirs.hash }, whole)
    } catch (e) {
      const next = await caughtUp(folder, draft, whole).catch(() => {}) // e says more
      show({ failed: !next })
      if (!next) throw e
      set(next)
      throw new Error('The file has changed in the meantime. The merged file now has that change too. Check it, and save again.')
    }
    leave()
    return `Merged ${visible(conflict.path)}.`
  }
  return html`<${Form} title=${html`Merge <${Path} text=${conflict.path} />`} submit="Save the merged file" act=${save} close=${cancel}>
    <div class="merge"><div class="sides">${order.map(which => html`<h3>${side(versions[which])}</h3>`)}</div>${children}${rows}</div>
    <${LongField} label="Merged file" rows="8" value=${shown} readonly=${saving} set=${type}
      hint=${undecided ? `${count(undecided, 'place')} left to decide.` : 'Both versions move to the history when you save.'} />
    <${Failure} error=${note} />
    ${(leaving || failed) && html`<div class="actions"><${Button} icon="download" act=${() => saveAs(Name.of(conflict).base, whole)}>Download the merged file<//>
      ${leaving && html`<${Button} class="danger" act=${leave}>Discard my edits<//>`}</div>`}<//>`
}

const Resumed = props => html`<div class="large"><${Editor} ...${props} /></div>`

// resumeMerge opens an unsaved merge of a folder again, as after a reload. Its conflict may be gone by now.
export function resumeMerge(folder) {
  const [, draft] = [...drafts].find(([key]) => key.startsWith(draftsOf(folder))) || []
  if (draft && !document.querySelector('dialog[open]')) open(Resumed, { folder, sides: draft.sides, order: draft.order })
}
