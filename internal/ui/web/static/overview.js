// The first screen: the problems, all folders and all machines, a row for each.
import { get, link, machineLink, manage, post } from './api.js'
import { forAll, html, open, useLoad, useVisitState, Button, Empty, Failure, Form, Graph, Icon, Path, Pending, Row, Search } from './parts.js'
import { folderNote, may, offers, progress, sum } from './state.js'
import { baseName, count, size, some, visible } from './words.js'
import { addFolder, joinFolder } from './add.js'
import { connection } from './machine.js'
import { Invitations, Offers } from './offers.js'
import { Problems } from './problems.js'
import { share } from './share.js'

const pause = folder => post(folder, 'v1/pause', { for: '0s' })
const resume = folder => post(folder, 'v1/resume')

// Controls are the buttons that start, pause and share a folder. With small, they have only their icons.
export function Controls({ folder, small }) {
  const button = (key, verb, icon, act) => html`<${Button} key=${key} class=${small && 'plain'} icon=${icon} title=${small && verb}
    aria-label=${`${verb} ${folder.name}`} act=${act}>${!small && verb}<//>`
  const startable = folder.stopped && !folder.witness || folder.status?.temporary
  return html`<div class="actions controls">
    ${may(folder).share && button('share', 'Share', 'share', () => share(folder))}
    ${folder.status && (folder.status.paused ? button('pause', 'Resume', 'play', () => resume(folder)) : button('pause', 'Pause', 'pause', () => pause(folder)))}
    ${startable && button('run', 'Start', 'play', () => post(manage, 'start', { path: folder.path }))}</div>`
}

// Progress is the bar of a folder's long work. With named, it also names the first file on its way.
export function Progress({ folder, named }) {
  const p = progress(folder), file = named && folder.status?.transfers?.[0]
  if (!p) return null
  return html`<div class="progress">${p.share === undefined ? html`<progress key="unknown" aria-label=${p.text} />` : html`<progress value=${p.share} aria-label=${p.text} />`}
    <small>${p.text}${file && html` · <bdi>${baseName(file.path)}</bdi>`}</small></div>`
}

const unsentShown = 5

const Unsent = ({ change: c }) => html`<li><${Path} text=${c.path} />${c.deleted && ' (deleted)'}</li>`

// OnlyHere is a dialog with all changes of some folders that are only on this machine.
function OnlyHere({ folders, close }) {
  const lists = useLoad(() => Promise.all(folders.map(f => get(f, 'v1/only-here'))), [])
  return html`<${Form} title="Only on this machine" close=${close}><${Pending} of=${lists} />
    ${lists.data?.map(({ count: n, paths }, i) => html`<h3><bdi>${folders[i].name}</bdi>: ${count(n, 'change')}</h3>
      <ul class="sheet" tabindex="0">${paths.map(c => html`<${Unsent} change=${c} />`)}
        ${n > paths.length && html`<li class="quiet">and ${(n - paths.length).toLocaleString()} more</li>`}</ul>`)}<//>`
}

// Whereabouts says what is only on this machine, and who is away. It names the first changes of the folders.
export function Whereabouts({ of: { whereabouts }, folders }) {
  if (!whereabouts) return null
  const shared = folders.filter(f => f.status && (f.status.store || f.verdict.peers.length > 0))
  const first = shared.flatMap(f => (f.status.only_here_paths || []).map(c => ({ ...c, path: folders.length > 1 ? `${f.name}/${c.path}` : c.path }))).slice(0, unsentShown)
  const more = shared.reduce((n, f) => n + (f.status.only_here || 0), 0) - first.length
  return html`<div id="whereabouts"><p>${visible(whereabouts)}.</p>
    ${first.length > 0 && html`<ul class="bullets quiet" aria-label="Only on this machine">
      ${first.map(c => html`<${Unsent} key=${c.path} change=${c} />`)}${more > 0 && html`<li>and ${more.toLocaleString()} more
        <button class="plain" onClick=${() => open(OnlyHere, { folders: shared.filter(f => f.status.only_here > 0) })}>Show all</button></li>`}</ul>`}</div>`
}

export function facts({ status: st, verdict }) {
  const names = [...new Set([...verdict.peers, ...verdict.guests || []].map(p => visible(p.machine) + (p.guest ? ' (guest)' : '')))].sort()
  return [count(st.files, 'file'), size(st.bytes), st.only_here > 0 && verdict.peers.length > 0 && `${count(st.only_here, 'change')} only here`,
    st.not_stored > 0 && `${st.not_stored.toLocaleString()} not stored here`,
    verdict.role?.label, st.temporary && 'temporary: runs only for resonate sync, an SSH login or a command',
    names.length > 0 && `${verdict.role?.sharing} ${some(names)}`, st.devices > 0 && count(st.devices, 'device'),
    st.store?.running && (st.store.uploaded ? 'uploaded to the store' : 'not uploaded yet')].filter(Boolean).join(' · ')
}

function FolderRow({ folder, ambiguous }) {
  const line = [ambiguous && visible(folder.path), folder.status ? facts(folder) : folderNote(folder)].filter(Boolean).join(' · ')
  const title = [visible(folder.path), folder.status && facts(folder), folderNote(folder)].filter(Boolean).join('\n')
  return html`<${Row} icon="folder" href=${link(folder)} name=${folder.name} title=${title} verdict=${folder.verdict}
    note=${progress(folder) && folder.verdict.level !== 'bad' ? html`<${Progress} folder=${folder} named />` : line}><${Controls} folder=${folder} small /><//>`
}

function PauseAll({ folders }) {
  const running = folders.filter(f => f.status), paused = running.filter(f => f.status.paused), active = running.filter(f => !f.status.paused)
  return html`${paused.length > 0 && html`<${Button} key="resume" icon="play" act=${() => forAll(paused, resume)}>Resume all<//>`}
    ${active.length > 0 && html`<${Button} key="pause" icon="pause" act=${() => forAll(active, pause)}>Pause all<//>`}`
}

const manyFolders = 12 // more than these get a filter

function Folders({ folders }) {
  const [search, setSearch] = useVisitState('search', '')
  const shown = folders.filter(f => `${f.name}\n${f.verdict.label}`.toLowerCase().includes(search.toLowerCase()))
  return html`<section id="folders" aria-labelledby="folders-title"><div class="bar"><h2 id="folders-title">Folders <span class="quiet">${folders.length}</span></h2>
      <div class="actions">${(folders.length > manyFolders || search) && html`<${Search} label="Filter by name or state" value=${search} set=${setSearch} />`}
        ${folders.length > 1 && html`<${PauseAll} folders=${folders} />`}</div></div>
    <ul class="card compact">${shown.map(f => html`<${FolderRow} key=${f.path} folder=${f} ambiguous=${folders.some(g => g !== f && g.name === f.name)} />`)}
      ${shown.length === 0 && html`<li class="quiet">No folder matches.</li>`}</ul></section>`
}

function Machines({ report: { name, folders, here, machines, failure } }) {
  const worst = folders.find(f => f.path === here.detail)
  return html`<section id="machines" aria-labelledby="machines-title"><div class="bar"><h2 id="machines-title">Machines <span class="quiet">${machines.length + 1}</span></h2></div>
    <ul class="card compact"><${Row} icon="machine" href="#/settings" name=${name || 'This machine'} verdict=${here}
        note=${'This machine' + (worst && folders.length > 1 ? ` · ${worst.name}: ${here.label.replace(/^./, c => c.toLowerCase())}` : '')} />
      ${machines.map(m => html`<${Row} key=${m.key} icon="machine" href=${machineLink(m)} name=${m.name} note=${connection(m)} verdict=${m} />`)}
      <li class="rates"><${Graph} rates=${sum(folders)} /></li></ul>
    <${Failure} error=${failure} />
    ${machines.length === 0 && html`<p class="quiet">To pair another machine, share a folder with it.</p>`}</section>`
}

const Welcome = () => html`<div class="card"><${Empty} icon="folder" title=${html`<h1 tabindex="-1">No folders yet</h1>`}>
  <p>Add a folder on this machine, or join one that another machine shares.</p>
  <div class="actions"><${Button} icon="plus" class="primary" act=${addFolder}>Add a folder<//><${Button} icon="join" act=${joinFolder}>Join a folder<//></div><//></div>`

export function Overview({ report }) {
  const { folders, level, label } = report
  if (folders.length === 0) return html`<${Welcome} />`
  return html`<h1 class=${'summary ' + level} tabindex="-1" aria-live="polite"><${Icon} name=${{ good: 'ok', warn: 'warn', bad: 'warn', busy: 'sync', idle: 'info' }[level]} /><span>${visible(label)}</span></h1>
    <${Problems} list=${report.problems} named /><${Whereabouts} of=${report} folders=${folders} /><${Offers} list=${offers(folders)} /><${Invitations} folders=${folders} />
    <div class="columns overview"><${Folders} folders=${folders} /><${Machines} report=${report} /></div>`
}
