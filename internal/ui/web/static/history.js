// The history of a folder, on this machine and its peers: replaced and deleted files, and restoring them.
import { useState } from './vendor/hooks.mjs'
import { get, link, Name } from './api.js'
import { html, open, useList, Button, Empty, Icon, Pages, Path, Pending, Search, Trail } from './parts.js'
import { version } from './state.js'
import { count, size, visible, when } from './words.js'
import { restoreDeleted, RestoreToTime, Unasked } from './restore.js'
import { restore, Download, Viewer } from './viewer.js'

// A Row is a version of the path that is shown, or a file or directory below it.
function Row({ folder, top, row: { version: v, versions, deleted, deleted_below: below } }) {
  const name = Name.of(v), own = v.path === top.text || v.path === v.stored_as, dir = v.kind === 'directory'
  const what = own ? `${v.path} of ${when(v.time)}` : v.path
  return html`<li><span class=${dir ? 'busy' : 'quiet'}><${Icon} name=${dir ? 'folder' : 'file'} /></span>
    <span class="text">${own ? html`Modified ${when(v.mtime)} <span class="quiet">· kept on ${v.peer ? visible(v.peer) : 'this machine'}</span>
        ${v.stored_as && html`<br /><small>${v.stored_as.includes('.conflict-') ? 'A discarded conflict copy: ' : 'It was then named '}<${Path} text=${v.stored_as} /></small>`}`
      : html`<a href=${link(folder, 'history', name)}><${Path} text=${name.below(top)} /></a> ${deleted ? html`<span class="pill idle">Deleted</span>`
        : below > 0 && html`<a class="pill warn" href=${link(folder, 'deleted', name)}>${count(below, 'deleted file')}</a>`}`}</span>
    <span class="size">${own ? size(v.size) : count(versions, 'version')}</span><span class="time" title="When it was replaced or deleted">${own && 'until '}${when(v.time)}</span>
    <div class="actions fixed">${v.kind === 'file' && html`<button class="plain" aria-label=${'View ' + what} onClick=${() => open(Viewer, { folder, file: v })}>View</button>
        <${Download} folder=${folder} file=${v} what=${what} />`}
      ${(own || deleted) && html`<${Button} icon="undo" aria-label=${'Restore ' + what} act=${() => dir ? restoreDeleted(folder, top, [name]) : restore(folder, name, own ? v.time : undefined)}>Restore<//>`}</div></li>`
}

export function History({ folder, name }) {
  const [all, setAll] = useState(false)
  const list = useList(fields => get(folder, 'versions', { path: name, all, ...fields }), version(folder), all)
  const { rows, unasked, partial } = list.data || {}
  return html`<div class="bar"><${Trail} folder=${folder} tab="history" name=${name} />
      <div class="actions"><${Search} label="Search the history" value=${list.search} set=${list.setSearch} />
        <${RestoreToTime} folder=${folder} name=${name} /></div></div>
    <${Pending} of=${list} />
    ${rows && html`<${Unasked} list=${unasked} />
      ${partial && html`<p class="quiet">This history is large, so only the files that have changed last are listed and counted.
        <button class="plain" onClick=${() => setAll(true)}>Show all</button></p>`}
      <ul class="card rows">${rows.map(row => html`<${Row} key=${row.version.path + row.version.kind + row.version.time} folder=${folder} top=${name} row=${row} />`)}
        ${rows.length === 0 && html`<${Empty} icon="undo" title=${list.search ? 'No earlier versions match' : 'No earlier versions'}>
          <p>When a file is changed or deleted on one machine, the other machines keep its old version.</p><//>`}</ul>
      <${Pages} list=${list} />`}`
}
