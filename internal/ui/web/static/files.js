// The files of a folder, a directory and a page at a time, and the search for a name.
import { get, link, post, Name } from './api.js'
import { html, open, useList, useLoad, Button, Empty, Icon, Pages, Path, Pending, Search, Trail } from './parts.js'
import { version } from './state.js'
import { count, size, when } from './words.js'
import { Download, Viewer } from './viewer.js'

const marks = { unselected: 'Not on this machine', partly: 'Partly on this machine' }

// Pin keeps a path on this disk, in a folder that downloads files on demand.
function Pin({ folder, entry, pins }) {
  if (pins.some(p => p === '' || entry.path.startsWith(p + '/'))) return html`<span class="quiet"><${Icon} name="pin" /> Pinned with its directory</span>`
  const [verb, call] = pins.includes(entry.path) ? ['Unpin', 'remove'] : ['Pin', 'add']
  return html`<${Button} class="plain" icon="pin" aria-label=${`${verb} ${entry.path}`} act=${() => post(folder, 'v1/pins/' + call, { path: Name.of(entry) })}>${verb}<//>`
}

// Entry is a row. One that a search has found also links to its directory.
function Entry({ folder, row: { entry, selection }, pins, found, leave }) {
  const name = Name.of(entry), dir = entry.kind === 'directory', absent = selection === 'unselected'
  const readable = entry.kind === 'file' && !absent
  const label = html`<${Path} text=${name.base} />`
  return html`<li><span class=${dir && !absent ? 'busy' : 'quiet'}><${Icon} name=${dir ? 'folder' : 'file'} /></span>
    <span class="text">${dir ? html`<a href=${link(folder, 'files', name)} onClick=${leave}>${label}</a>`
      : readable ? html`<button class="name" onClick=${() => open(Viewer, { folder, file: entry })}>${label}</button>`
      : entry.target ? html`${label} → <${Path} text=${entry.target} />` : label}
      ${marks[selection] && html` <a class="pill idle" title="Choose the directories that this machine keeps" href=${link(folder, 'directories')}>${marks[selection]}</a>`}
      ${found && html`<br /><small>in <a href=${link(folder, 'files', name.parent)} onClick=${leave}><${Path} text=${name.parent.text || folder.name} /></a></small>`}
      <small class="narrow">${size(entry.size)}${entry.mtime && ' · ' + when(entry.mtime)}</small></span>
    <span class="size wide">${size(entry.size)}</span><span class="time wide">${entry.mtime && when(entry.mtime)}</span>
    <div class="actions">${pins && html`<${Pin} folder=${folder} entry=${entry} pins=${pins} />`}
      ${readable ? html`<${Download} folder=${folder} file=${entry} what=${name.base} />` : html`<span class="spacer wide" />`}
      <a class="button plain" aria-label=${'History of ' + name.base} href=${link(folder, 'history', name)}>History</a></div></li>`
}

export function Files({ folder, name }) {
  const load = async ({ search: typed, offset }) => {
    const search = typed.trim()
    return { ...await get(folder, 'files', { path: search ? '' : name, search, offset }), found: !!search }
  }
  const list = useList(load, version(folder) + folder.status.not_stored)
  const lazy = folder.status.on_demand
  const pins = useLoad(async () => lazy && get(folder, 'v1/pins'), [lazy?.pinned]).data
  const { rows, total, found } = list.data || {}
  const leave = e => {
    if (e.currentTarget.hash !== link(folder, 'files', name)) return // any other directory starts without a search
    e.preventDefault()
    history.pushState(null, '') // the browser would replace the entry that has the search
    list.setSearch('')
  }
  return html`<div class="bar">${found ? html`<p class="trail" role="status"><b>${count(total, 'match', 'matches')}</b> in <bdi>${folder.name}</bdi></p>`
      : html`<${Trail} folder=${folder} tab="files" name=${name} />`}
      <${Search} label="Search the whole folder" value=${list.search} set=${list.setSearch} /></div>
    ${lazy && html`<p class="quiet">${lazy.here.toLocaleString()} files (${size(lazy.here_bytes)}) are downloaded. Pinned files always stay on this disk.</p>`}
    <${Pending} of=${list} />
    ${rows && html`<ul class="card rows lines">${rows.map(row => html`
        <${Entry} key=${Name.of(row.entry).encoded} folder=${folder} row=${row} pins=${pins} found=${found} leave=${leave} />`)}
      ${rows.length === 0 && html`<${Empty} icon="folder" title=${found ? 'No names match' : 'No synced files here'}>
        <a href=${link(folder, 'deleted', found ? undefined : name)}>Look among the deleted files</a><//>`}</ul>
      <${Pages} list=${list} />`}`
}
