// The first screen: the problems, all folders and all machines.
import { link, manage, post } from './api.js'
import { html, Button, Empty, Graph, Icon, Path, Pill } from './parts.js'
import { folderNote, offers, peerNote, progress, route, sum } from './state.js'
import { count, host, size, visible } from './words.js'
import { addFolder, joinFolder } from './add.js'
import { Offers } from './offers.js'
import { Problems } from './problems.js'
import { share } from './share.js'

// Controls are the buttons that start, stop, pause and share a folder.
export function Controls({ folder }) {
  const label = verb => `${verb} ${folder.name}`
  const paused = folder.status?.paused
  const [verb, icon] = folder.stopped || folder.status?.temporary ? ['Start', 'play'] : ['Stop', 'stop']
  return html`<div class="actions">
    ${folder.status && html`<${Button} icon="share" aria-label=${label('Share')} act=${() => share(folder)}>Share<//>
      <${Button} icon=${paused ? 'play' : 'pause'} aria-label=${label(paused ? 'Resume' : 'Pause')}
        act=${() => paused ? post(folder, 'v1/resume') : post(folder, 'v1/pause', { for: '0s' })}>${paused ? 'Resume' : 'Pause'}<//>`}
    ${(folder.status || folder.stopped && !folder.witness) && html`<${Button} key="run" icon=${icon} aria-label=${label(verb)} act=${() => post(manage, verb.toLowerCase(), { path: folder.path })}>${verb}<//>`}</div>`
}

export function Progress({ folder }) {
  const p = progress(folder)
  if (!p) return null
  return html`<div class="progress">${p.share === undefined ? html`<progress key="unknown" aria-label=${p.text} />` : html`<progress value=${p.share} aria-label=${p.text} />`}
    <small>${p.text}</small></div>`
}

export function facts(folder) {
  const st = folder.status, names = [...new Set(folder.verdict.peers.map(p => visible(p.machine)))]
  const mode = { send: 'send only', receive: 'receive only' }[st?.mode]
  return st ? [count(st.files, 'file'), size(st.bytes), st.not_stored > 0 && `${st.not_stored.toLocaleString()} not stored here`, mode, st.temporary && 'temporary: runs only for a pass, a login or a command', names.length > 0 && 'shared with ' + names.join(', ')].filter(Boolean).join(' · ') : ''
}

function FolderCard({ folder }) {
  const { verdict } = folder, note = folderNote(folder)
  return html`<li class="card"><div class="head"><span class=${'tile ' + verdict.level}><${Icon} name="folder" /></span>
      <div><h3><a href=${link(folder)}><bdi>${folder.name}</bdi></a></h3><small><${Path} text=${folder.path} /></small></div><${Pill} verdict=${verdict} /></div>
    <p class="quiet">${facts(folder)}${folder.status && note && html`<br />`}${note}</p>
    <${Progress} folder=${folder} />
    <div class="foot"><${Controls} folder=${folder} />${folder.status && html`<${Graph} rates=${folder.rates} />`}</div></li>`
}

const Machine = ({ name, note, verdict, rates, title, children }) => html`<li class="card"><div class="head"><span class=${'tile ' + verdict.level}><${Icon} name="machine" /></span>
    <div><h3><bdi>${name}</bdi></h3><small>${note}</small></div><${Pill} verdict=${verdict} /></div>
  ${children}<${Graph} rates=${rates} title=${title} /></li>`

const connection = ({ shares }) => [count(shares.length, 'shared folder'), ...new Set(shares.map(s => route(s.peer)))].filter(Boolean).join(' · ')

const ratesWith = ({ shares }) => sum([...new Set(shares.filter(s => s.connected).map(s => s.folder))])

function Machines({ report: { folders, here, machines: others } }) {
  const self = folders.flatMap(f => f.members || []).find(m => m.self), worst = folders.find(f => f.path === here.detail)
  return html`<section id="machines" aria-labelledby="machines-title"><h2 id="machines-title">Machines</h2><ul class="cards">
    <${Machine} name=${self?.name ? host(self.name) : 'This machine'} note=${[self?.name && 'This machine', worst && `state of ${worst.name}`].filter(Boolean).join(' · ')} verdict=${here} rates=${sum(folders)} />
    ${others.map(m => html`<${Machine} key=${m.name} name=${visible(m.name)} verdict=${m} rates=${ratesWith(m)} note=${connection(m)} title="Transfer rate of the folders that are connected to this machine">
      <ul class="shares">${m.shares.map(s => html`<li key=${s.folder.path + s.peer.id + s.peer.address}><a href=${link(s.folder, 'machines')}><bdi>${s.folder.name}</bdi></a>
        <span>${s.level !== 'bad' && peerNote(s) || s.label}</span></li>`)}</ul><//>`)}</ul>
    ${others.length === 0 && html`<p class="quiet">Other machines appear here while a folder that you share with them is running.</p>`}</section>`
}

const Welcome = () => html`<div class="card"><${Empty} icon="folder" title=${html`<h1 tabindex="-1">No folders yet</h1>`}>
  <p>Add a folder on this machine, or join one that another machine shares.</p>
  <div class="actions"><${Button} icon="plus" class="primary" act=${addFolder}>Add a folder<//><${Button} icon="join" act=${joinFolder}>Join a folder<//></div><//></div>`

export function Overview({ report }) {
  const { folders, level, label } = report
  if (folders.length === 0) return html`<${Welcome} />`
  return html`<h1 class=${'summary ' + level} tabindex="-1" aria-live="polite"><${Icon} name=${{ good: 'ok', warn: 'warn', bad: 'warn', busy: 'sync', idle: 'info' }[level]} /><span>${visible(label)}</span></h1>
    <${Problems} list=${report.problems} named /><${Offers} list=${offers(folders)} />
    <div class="columns"><section id="folders" aria-labelledby="folders-title"><h2 id="folders-title">Folders</h2>
      <ul class="cards">${folders.map(f => html`<${FolderCard} key=${f.path} folder=${f} />`)}</ul></section>
      <${Machines} report=${report} /></div>`
}
