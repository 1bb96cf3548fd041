// The machines that have a folder, and sharing it with another one.
import { useState } from './vendor/hooks.mjs'
import { get, manage, post } from './api.js'
import { html, open, useLoad, Button, Form, Icon, Pill } from './parts.js'
import { peerNote, route } from './state.js'
import { host, sentence, visible, when } from './words.js'

const quoted = word => /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`

function Copyable({ id, label, text }) {
  const [copied, setCopied] = useState(false)
  return html`<div class="field"><span>${label}</span><div class="copy"><code id=${id}>${text}</code>
    <${Button} aria-label=${'Copy: ' + label} act=${async () => { await navigator.clipboard.writeText(text); setCopied(true) }}>${copied ? 'Copied' : 'Copy'}<//></div></div>`
}

function Invitation({ folder, made: { addresses: [address = 'HOST:PORT', ...others], code, until }, cancel }) {
  return html`<p>On the other machine, open resonate, choose <b>Join a folder</b>, and enter this address and code. The code works once, until ${when(until)}.</p>
    <${Copyable} id="address" label="Address" text=${address} /><${Copyable} id="code" label="Code" text=${code} />
    ${others.length > 0 && html`<p class="quiet">If that address cannot be reached, try: ${others.join(', ')}</p>`}
    <details><summary>Join from a terminal instead</summary>
      <${Copyable} label="Command" text=${`resonate join ${quoted(address)} ${code} -dir ~/${quoted(folder.name)}`} /></details>
    <div class="actions"><${Button} class="plain danger" act=${cancel}>Cancel the invitation<//></div>`
}

// Paired offers a folder to the machines that already share another one.
function Paired({ folder, close }) {
  const all = useLoad(() => get(manage, 'machines', { path: folder.path }), []).data || []
  const has = m => folder.members.some(member => !member.self && member.state !== 'forgotten' && host(member.name) === host(m.name))
  const list = all.filter(m => !has(m))
  // Peers with the same host may belong to different users, so they are named in full.
  const name = m => all.some(n => n !== m && host(n.name) === host(m.name)) ? visible(m.name) : host(m.name)
  const offer = m => async () => {
    await post(manage, 'offer', { path: folder.path, machine: m.id })
    close()
    return `Offered ${folder.name} to ${name(m)}. It syncs once you accept it there.`
  }
  return list.length > 0 && html`<h3>With a machine that is already paired</h3>
    <ul class="card rows">${list.map(m => html`<li key=${m.id}><span class="quiet"><${Icon} name="machine" /></span>
      <span class="text"><bdi>${name(m)}</bdi>${!m.connected && html` <span class="quiet">offline</span>`}</span>
      <div class="actions"><${Button} aria-label=${'Offer to ' + name(m)} act=${offer(m)}>Offer<//></div></li>`)}</ul>`
}

function Share({ folder, close }) {
  const [made, setMade] = useState()
  const cancel = async () => { await post(folder, 'v1/invite/cancel'); setMade() }
  return html`<${Form} title=${`Share ${folder.name}`} close=${close}>
    <${Paired} folder=${folder} close=${close} /><h3>With a new machine</h3>
    <div class="stack" aria-live="polite">${made ? html`<${Invitation} folder=${folder} made=${made} cancel=${cancel} />`
      : html`<p class="quiet">An invitation lets one machine join. That machine can then read and change all files in the folder.</p>
        <div class="actions"><${Button} class="primary" act=${async () => setMade(await post(folder, 'v1/invite', { ttl: '10m' }))}>Create an invitation<//></div>`}</div><//>`
}

export const share = folder => open(Share, { folder })

function Member({ folder, member }) {
  const name = visible(member.name || member.short)
  const verdict = folder.verdict.peers.find(p => p.peer.id === member.id), peer = verdict?.peer
  const confirm = { title: `Remove ${name}?`, text: 'No machine will sync this folder with it again. It keeps the files that it has.', yes: 'Remove the machine', danger: true }
  const remove = async () => {
    const { locks } = await post(folder, 'v1/members/forget', { node: member.id })
    return locks && `Removed ${name}. ${sentence(locks)}`
  }
  return html`<li><span class="quiet"><${Icon} name="machine" /></span>
    <span class="text"><b><bdi>${name}</bdi></b> <span class="quiet">${[member.witness && 'Witness', peer?.address, route(peer), verdict && peerNote(verdict), !verdict?.detail && peer?.error].filter(Boolean).join(' · ')}</span></span>
    ${member.self ? html`<span class="pill busy">This machine</span>` : verdict && html`<${Pill} verdict=${verdict} />`}<div class="actions fixed">${!member.self && html`<${Button} class="plain danger" aria-label=${'Remove ' + name} confirm=${confirm}
      act=${remove}>Remove<//>`}</div></li>`
}

export const Members = ({ folder }) => html`<div class="bar"><p class="quiet">These machines have the folder.</p>
    <${Button} icon="plus" act=${() => share(folder)}>Add a machine<//></div>
  <ul class="card rows">${folder.members.filter(m => m.state !== 'forgotten').map(m => html`<${Member} key=${m.id} folder=${folder} member=${m} />`)}</ul>`
