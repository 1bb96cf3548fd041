// The folders, and how far each peer is.
import { html, Do, Section } from './parts.js'
import { post, field } from './api.js'
import { count, size, when, work } from './words.js'

const nothing = w => w.files === 0 && w.bytes === 0

function progress(peer) {
  if (peer.state !== 'connected') return peer.error || `since ${when(peer.since)}`
  if (peer.in_sync) return 'has all, in sync'
  const parts = []
  if (!nothing(peer.to_send)) parts.push(`lacks ${work(peer.to_send)}`)
  if (!nothing(peer.to_receive)) parts.push(`has ${work(peer.to_receive)} that are not here yet`)
  return parts.join('; ') || 'comparing'
}

const Peer = ({ peer }) => html`<tr><th scope="row">${peer.name || peer.address || peer.id}</th>
  <td><span class=${'state ' + peer.state}>${peer.state}</span></td><td>${progress(peer)}</td></tr>`

function Folder({ folder }) {
  const st = folder.status
  return html`<article class="card"><h3>${st.folder.path}</h3>
    <p><span class=${'state ' + st.state.replace(/\W.*/, '')}>${st.state}</span>
      ${' '}${count(st.files, 'file', 'files')}, ${size(st.bytes)}</p>
    ${st.progress && html`<p><progress value=${st.progress.bytes_total ? st.progress.bytes : undefined} max=${st.progress.bytes_total || 1} aria-label=${st.progress.what}></progress>
      ${' '}${st.progress.what}: ${count(st.progress.files, 'file', 'files')}</p>`}
    ${st.paused ? html`<p class="quiet">Paused since ${when(st.paused.since)}: nothing is sent or received.</p>` : st.peers.length > 0 ? html`<table><thead class="unseen"><tr><th>Peer</th><th>Connection</th><th>Progress</th></tr></thead>
      <tbody>${st.peers.map(p => html`<${Peer} key=${p.id + p.address} peer=${p} />`)}</tbody></table>` : html`<p class="quiet">No other machine has this folder yet.</p>`}
    <p><${Do} act=${() => st.paused ? post(folder, 'resume') : post(folder, 'pause', field('for', '0s'))}>${st.paused ? 'Resume' : 'Pause'}<//></p></article>`
}

// Silent is a folder of which no daemon has reported: it is stopped, or has not answered yet.
const Silent = ({ it }) => html`<article class="card"><h3>${it.path}</h3>
  <p><span class=${it.start ? 'state stopped' : 'state'}>${it.start ? 'stopped' : 'loading…'}</span></p></article>`

export const Folders = ({ id, title, folders, stopped, loading }) => html`<${Section} id=${id} title=${title}>
  ${folders.length + stopped.length + loading.length === 0 && html`<p class="quiet">You have no synced folder on this machine. Start one with <code>resonate -dir DIR</code>; it appears here by itself.</p>`}
  <div class="cards">${folders.map(f => html`<${Folder} key=${f.key} folder=${f} />`)}
    ${[...loading, ...stopped].map(it => html`<${Silent} key=${it.path} it=${it} />`)}</div><//>`
