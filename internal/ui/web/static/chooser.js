// A field for a directory on the machine that serves the page, with a list to choose from.
import { useContext, useState } from './vendor/hooks.mjs'
import { get, manage } from './api.js'
import { html, useLoad, Icon, Path, Pending } from './parts.js'
import { Live } from './state.js'
import { isWindows } from './words.js'

export const below = (dir, name) => isWindows(dir) ? dir.replace(/[\\/]*$/, '\\') + name : dir.replace(/\/*$/, '/') + name

// Directories lists what is in path, or in the nearest directory above it that exists.
function Directories({ path, choose }) {
  const list = useLoad(() => get(manage, 'directories', { path }), [path])
  const { path: at, parent, drives = [], directories, more } = list.data || {}
  const home = useContext(Live)?.home
  const short = dir => home && !isWindows(home) && below(dir, '').startsWith(below(home, '')) ? '~' + dir.slice(home.length) : dir
  // The chosen row is about to disappear, and the focus must stay in the list.
  const go = dir => e => { e.currentTarget.closest('.chooser').focus(); choose(short(dir)) }
  return html`<div class="chooser" tabindex="-1"><${Pending} of=${list} />${at && html`<div class="line">
      <button type="button" class="plain" aria-label="Up one directory" title="Up one directory" disabled=${!parent} onClick=${go(parent)}><${Icon} name="up" /></button>
      <b><${Path} text=${at} /></b></div>
    ${drives.length > 0 && html`<div class="line" role="group" aria-label="Drives">${drives.map(drive => html`<button key=${drive} type="button" class="plain" onClick=${go(drive)}>${drive}</button>`)}</div>`}
    <ul>${directories.map(({ name, synced }) => html`<li key=${name}><button type="button" class="name" onClick=${go(below(at, name))}>
        <${Icon} name="folder" /><${Path} text=${name} />${synced && html`<span class="pill idle">Synced</span>`}</button></li>`)}
      ${directories.length === 0 && html`<li class="quiet">No directories in here.</li>`}
      ${more > 0 && html`<li class="quiet">and ${more.toLocaleString()} more: type the name</li>`}</ul>`}</div>`
}

export function Chooser({ label, hint, value, set }) {
  const [browsing, setBrowsing] = useState(false)
  return html`<div class="field"><span>${label}</span><div class="amount">
      <input aria-label=${label} required placeholder="~/Documents" spellcheck=${false} autocomplete="off" autocapitalize="off" value=${value} onInput=${e => set(e.target.value)} />
      <button type="button" aria-expanded=${browsing} onClick=${() => setBrowsing(!browsing)}>Browse…</button></div>
    ${browsing && html`<${Directories} path=${value} choose=${set} />`}<small>${hint}</small></div>`
}
