// The files of a folder, a directory and a page at a time.
import { useState } from './vendor/hooks.mjs'
import { get, link, post, Name } from './api.js'
import { html, open, useLoad, Button, Empty, Icon, Pager, Path, Pending, Search, Trail } from './parts.js'
import { version } from './state.js'
import { size, when } from './words.js'
import { Download, Viewer } from './viewer.js'

const pageSize = 50

// Pin keeps a path on this disk, in a folder that downloads files on demand.
function Pin({ folder, entry, pins }) {
  if (pins.some(p => p === '' || entry.path.startsWith(p + '/'))) return html`<span class="quiet"><${Icon} name="pin" /> Pinned with its directory</span>`
  const [verb, call] = pins.includes(entry.path) ? ['Unpin', 'remove'] : ['Pin', 'add']
  return html`<${Button} class="plain" icon="pin" aria-label=${`${verb} ${entry.path}`} act=${() => post(folder, 'v1/pins/' + call, { path: Name.of(entry) })}>${verb}<//>`
}

function Entry({ folder, entry, pins }) {
  const name = Name.of(entry), dir = entry.kind === 'directory'
  const label = html`<${Path} text=${name.base} />`
  return html`<li><span class=${dir ? 'busy' : 'quiet'}><${Icon} name=${dir ? 'folder' : 'file'} /></span>
    <span class="text">${dir ? html`<a href=${link(folder, 'files', name)}>${label}</a>`
      : entry.kind === 'file' ? html`<button class="name" onClick=${() => open(Viewer, { folder, file: entry })}>${label}</button>`
      : html`${label} → <${Path} text=${entry.target} />`}</span>
    <span class="size">${size(entry.size)}</span><span class="time">${entry.mtime && when(entry.mtime)}</span>
    <div class="actions">${pins && html`<${Pin} folder=${folder} entry=${entry} pins=${pins} />`}
      ${entry.kind === 'file' ? html`<${Download} folder=${folder} file=${entry} what=${name.base} />` : html`<span class="spacer" />`}
      <a class="button plain" aria-label=${'History of ' + name.base} href=${link(folder, 'history', name)}>History</a></div></li>`
}

export function Files({ folder, name }) {
  const [from, setFrom] = useState('')
  const [starts, setStarts] = useState([]) // the last path of each page before this one
  // Names are sorted by their bytes. The last name before "from" is its predecessor followed by the highest character.
  const before = from && from.slice(0, -1) + String.fromCharCode(from.charCodeAt(from.length - 1) - 1) + '\u{10ffff}'
  const after = starts.at(-1) || (from ? new Name((name.encoded && name.encoded + '/') + encodeURIComponent(before.toWellFormed())) : undefined)
  const page = useLoad(() => get(folder, 'v1/tree', { path: name, after, depth: 1, limit: pageSize + !after }), [after], version(folder))
  const lazy = folder.status.on_demand
  const pins = useLoad(async () => lazy && get(folder, 'v1/pins'), [lazy?.pinned]).data
  const entries = page.data?.entries.filter(e => e.path !== name.text)
  return html`<div class="bar"><${Trail} folder=${folder} tab="files" name=${name} />
      <${Search} label="Jump to a name" value=${from} set=${text => { setFrom(text.replaceAll('/', '')); setStarts([]) }} /></div>
    ${lazy && html`<p class="quiet">${lazy.here.toLocaleString()} files (${size(lazy.here_bytes)}) are downloaded. Pinned files always stay on this disk.</p>`}
    <${Pending} of=${page} />
    ${entries && html`<ul class="card rows">${entries.map(e => html`<${Entry} key=${e.path} folder=${folder} entry=${e} pins=${pins} />`)}
      ${entries.length === 0 && html`<${Empty} icon="folder" title=${after ? 'No more files' : 'No synced files here'} />`}</ul>
      <${Pager} text=${`Page ${starts.length + 1}`} previous=${starts.length > 0 && (() => setStarts(starts.slice(0, -1)))}
        next=${page.data.more && (() => setStarts([...starts, Name.of(entries.at(-1))]))} />`}`
}
