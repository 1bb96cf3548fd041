// The deleted files of a folder, the newest first, and restoring them.
import { useState } from './vendor/hooks.mjs'
import { get, link, post, Name } from './api.js'
import { html, open, useKeptFocus, useList, Button, Empty, Icon, Pages, Path, Pending, Search, Trail } from './parts.js'
import { machineOf, version } from './state.js'
import { count, size, visible, when } from './words.js'
import { restoreDeleted, RestoreToTime, Unasked } from './restore.js'
import { Viewer } from './viewer.js'

const unbroken = text => text.replaceAll(' ', '\u00a0')

function Row({ folder, top, row: { deleted: d, is_dir: dir, files, kept, bytes }, checked, select }) {
  const name = Name.of(d), label = html`<${Path} text=${name.below(top)} />`
  const machine = d.here ? 'this machine' : d.node && machineOf(folder, { id: d.node })
  const restore = async () => {
    if (dir) return await restoreDeleted(folder, top, [name]) && select(false)
    await post(folder, 'v1/history/deleted/restore', { path: top, deleted: name })
    select(false)
    return `Restored ${visible(d.path)}.`
  }
  return html`<li><input type="checkbox" aria-label=${'Select ' + d.path} disabled=${!kept} checked=${checked} onChange=${e => select(e.target.checked)} />
    <span class=${dir ? 'busy' : 'quiet'}><${Icon} name=${dir ? 'folder' : 'file'} /></span>
    <span class="text">${dir ? html`<a href=${link(folder, 'deleted', name)}>${label}</a>`
      : d.version?.kind === 'file' ? html`<button class="name" onClick=${() => open(Viewer, { folder, file: d.version })}>${label}</button>` : label}<br />
      <small>${[`Deleted${machine ? ' on ' + machine : ''}`, unbroken(when(d.time)), dir && count(files, 'file'), kept && unbroken(size(bytes))].filter(Boolean).join(' · ')}</small></span>
    <div class="actions">${kept ? html`<${Button} icon="undo" aria-label=${'Restore ' + d.path} act=${restore}><span class="wide">Restore</span><//>`
      : html`<span class="pill idle" title="No connected machine keeps it">Unavailable</span>`}</div></li>`
}

export function Deleted({ folder, name }) {
  const list = useList(fields => get(folder, 'deleted', { path: name, ...fields }), version(folder))
  const [selected, setSelected] = useState([]) // encoded names, also of other pages
  const keptFocus = useKeptFocus('.actions button')
  const { rows, unasked } = list.data || {}
  const id = row => Name.of(row.deleted).encoded
  const select = ids => on => setSelected(now => [...now.filter(i => !ids.includes(i)), ...on ? ids : []])
  const shown = rows?.filter(row => row.kept).map(id)
  const restore = async () => await restoreDeleted(folder, name, selected.map(i => new Name(i))) && setSelected([])
  return html`<div class="bar"><${Trail} folder=${folder} tab="deleted" name=${name} />
      <div class="actions"><${Search} label="Search deleted files" value=${list.search} set=${list.setSearch} /><${RestoreToTime} folder=${folder} name=${name} /></div></div>
    <${Pending} of=${list} />
    ${rows && html`<${Unasked} list=${unasked} /><ul class="card rows lines" ...${keptFocus}>
        ${shown.length > 0 && html`<li class="heads"><label class="file text">
            <input type="checkbox" checked=${shown.every(i => selected.includes(i))} onChange=${e => select(shown)(e.target.checked)} />Select this page</label>
          ${selected.length > 0 && html`<${Button} class="primary" act=${restore}>Restore ${selected.length.toLocaleString()} selected…<//>`}</li>`}
        ${rows.map(row => html`<${Row} key=${id(row) + row.is_dir} folder=${folder} top=${name} row=${row} checked=${selected.includes(id(row))} select=${select([id(row)])} />`)}
        ${rows.length === 0 && html`<${Empty} icon="undo" title=${list.search ? 'No deleted files match' : 'No deleted files'}>
          <p>A file that is deleted on one machine is listed here for as long as another keeps it in its history.</p><//>`}</ul>
      <${Pages} list=${list} />`}`
}
