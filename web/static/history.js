// What was replaced or deleted, and how it comes back.
import { useEffect, useState } from './vendor/hooks.mjs'
import { html, Do, Section } from './parts.js'
import { get, post, path, field } from './api.js'
import { size, when } from './words.js'

// Kept is an earlier version, which the time at which it was replaced tells from others.
const Kept = ({ folder, it, done }) => html`<li><time datetime=${it.time}>${when(it.time)}</time> <span class="path">${it.path}</span>${' '}
  ${it.kind === 'file' ? size(it.size) : it.kind}${' '}
  <${Do} aria-label=${`Restore ${it.path} of ${when(it.time)}`} act=${async () => { await post(folder, 'restore', path(it), field('at', it.time)); done() }}>Restore<//></li>`

export function History({ id, title, folders }) {
  const [key, setKey] = useState('')
  const [search, setSearch] = useState('')
  const [found, setFound] = useState({ kept: [], more: 0, loading: true })
  const [again, setAgain] = useState(0)
  const [at, setAt] = useState('')
  const folder = folders.find(f => f.key === key) || folders[0]
  const newest = folder && folder.changes[0] && folder.changes[0].event.time // something may have been replaced
  useEffect(() => {
    if (!folder) return
    let late = false
    const timer = setTimeout(() => get(folder, 'history', field('search', search)).then(f => late || setFound(f), e => late || setFound({ kept: [], more: 0, error: e.message })), 200)
    return () => { late = true; clearTimeout(timer) }
  }, [folder && folder.key, search, again, newest])
  if (!folder) return null
  return html`<${Section} id=${id} title=${title}>
    <form onSubmit=${e => e.preventDefault()}>
      ${folders.length > 1 && html`<label>Folder <select value=${folder.key} onChange=${e => setKey(e.target.value)}>
        ${folders.map(f => html`<option key=${f.key} value=${f.key}>${f.status.folder.path}</option>`)}</select></label>`}
      <label>Search <input type="search" value=${search} onInput=${e => setSearch(e.target.value)} placeholder="part of a name" /></label></form>
    ${found.error && html`<p class="error" role="alert">${found.error}</p>`}
    ${found.loading && html`<p class="quiet">Loading…</p>`}
    ${!found.error && !found.loading && found.kept.length === 0 && html`<p class="quiet">Nothing is kept${search && ' under such a name'}. What is deleted on this machine is in the history of the others.</p>`}
    <ul class="list">${found.kept.map(k => html`<${Kept} key=${k.file} folder=${folder} it=${k} done=${() => setAgain(again + 1)} />`)}</ul>
    ${found.more > 0 && html`<p class="quiet">and ${found.more.toLocaleString()} more: search for a name</p>`}
    <form onSubmit=${e => e.preventDefault()}><label>The whole folder as it was at <input type="datetime-local" step="1" value=${at} onInput=${e => setAt(e.target.value)} /></label>
      ${at && html`<${Do} question=${`All of ${folder.status.folder.path} becomes as it was, on all machines. What is replaced stays in the history. Restore it?`}
        act=${async () => { await post(folder, 'restore', field('path', ''), field('at', new Date(at).toISOString())); setAgain(again + 1); return 'restored' }}>Restore the folder<//>`}</form><//>`
}
