// The machines that have a folder, and sharing it with another one.
import { useContext, useRef, useState } from './vendor/hooks.mjs'
import { machineLink, manage, post } from './api.js'
import { html, open, Button, Form, Icon, Note, Pill } from './parts.js'
import { lacking, limit, machineOf, may, peerNote, route, wasRemoved, Live } from './state.js'
import { sentence, visible, when } from './words.js'
import { useGitignore, Access } from './grant.js'
import { canOfferAll, notReached, offerAll } from './machine.js'
import { cancelCode, Invitations } from './offers.js'
import { askToRemove } from './lastcopies.js'

const quoted = word => /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`

export function Copyable({ id, label, text }) {
  const [copied, setCopied] = useState(false)
  return html`<div class="field"><span>${label}</span><div class="copy"><code id=${id}>${text}</code>
    <${Button} aria-label=${'Copy: ' + label} act=${async () => { await navigator.clipboard.writeText(text); setCopied(true) }}>${copied ? 'Copied' : 'Copy'}<//></div></div>`
}

function Invitation({ folder, made: { addresses: [address = 'HOST:PORT', ...others], public: outside, code, until }, cancel }) {
  if (!address.startsWith('relay:')) address = [...new Set([address, ...outside?.addresses || []])].join(',')
  return html`<p>On the other machine, open resonate, choose <b>Join a folder</b>, and enter this address and code. The code works once, until ${when(until)}.</p>
    <${Copyable} id="address" label="Address" text=${address} /><${Copyable} id="code" label="Code" text=${code} />
    ${others.length > 0 && html`<p class="quiet">If that address cannot be reached, try: ${others.join(', ')}</p>`}
    <details><summary>Join from a terminal instead</summary>
      <${Copyable} label="Command" text=${`resonate join ${quoted(address)} ${code} -dir ~/${quoted(folder.name)}`} /></details>
    <div class="actions"><${Button} class="plain danger" act=${cancel}>Cancel the invitation<//></div>`
}

// Paired offers a folder to the machines that already share another one. Full access for a guest has a button of its own.
function Paired({ live, folder, readOnly, prepare, close }) {
  const list = live.machines.filter(m => lacking(live, m).includes(folder))
  const offer = (m, access) => async () => {
    await prepare()
    const made = await post(manage, 'offer', { path: folder.path, machine: m.id, access })
    close()
    return `Offered ${folder.name} to ${m.name}${made.read_only ? ', read-only' : ''}. It syncs once you accept it there.`
  }
  return list.length > 0 && html`<h3>With a machine that is already paired</h3>
    <ul class="card rows">${list.map(m => html`<li key=${m.id}><span class="quiet"><${Icon} name="machine" /></span>
      <span class="text"><bdi>${m.name}</bdi> <span class="quiet">${[m.guest && 'Guest', wasRemoved(m, folder) && 'removed from this folder', !m.shares.some(s => s.connected) && 'offline'].filter(Boolean).join(' · ')}</span></span>
      <div class="actions">${m.guest && !readOnly && html`<${Button} class="plain" aria-label=${'Offer full access to ' + m.name} act=${offer(m, 'full')}>Offer full access<//>`}
        <${Button} aria-label=${`Offer ${m.guest ? 'read-only ' : ''}to ${m.name}`} act=${offer(m, readOnly || m.guest ? 'read-only' : undefined)}>${m.guest ? 'Offer read-only' : 'Offer'}<//></div></li>`)}</ul>`
}

// useOutcome tells what became of an invitation: whether its code is still valid, and who has joined. The status may
// not know of a new one yet.
function useOutcome(folder, made) {
  const seen = useRef()
  if (!made) return {}
  const open = folder?.status?.invitations?.some(it => it.until === made.until)
  if (open) seen.current = made
  const joiner = folder?.members?.find(m => !made.members.includes(m.id))
  const over = !open && (seen.current === made || joiner || new Date(made.until) < new Date())
  return { valid: !over, joiner: over && joiner }
}

function Joined({ live, folder, joiner }) {
  const id = folder.verdict.peers.find(p => p.peer.id === joiner.id)?.peer.machine_id
  const machine = live.machines.find(m => m.stored && m.id === id)
  return html`<p class="note good"><${Icon} name="ok" /><span><bdi>${machineOf(folder, joiner)}</bdi> has joined${joiner.guest && ' as a guest'}. The code is no longer valid.</span></p>
    ${machine && !joiner.guest && canOfferAll(live, machine) && html`<div class="actions"><${Button} class="primary" icon="share" act=${() => offerAll(machine)}>Offer all folders…<//></div>`}`
}

function Share({ path, name, close }) {
  const live = useContext(Live), folder = live?.folders.find(f => f.path === path)
  const [made, setMade] = useState()
  const [access, setAccess] = useState('full'), readOnly = access === 'read-only'
  const gitignore = useGitignore([folder])
  const { valid, joiner } = useOutcome(folder, made)
  if (!folder?.status) return html`<${Form} title=${`Share ${name}`} close=${close}><${Note}>The folder is not running.<//><//>`
  const invite = async () => {
    await gitignore.apply()
    setMade({ ...await post(folder, readOnly ? 'v1/invite/read-only' : 'v1/invite', { ttl: '10m' }), members: folder.members.map(m => m.id) })
  }
  const cancel = async () => { await cancelCode(folder, made); setMade() }
  return html`<${Form} title=${`Share ${name}`} close=${close}>
    <${Access} value=${access} set=${setAccess} disabled=${valid} />${gitignore.question}
    ${gitignore.ready && html`<${Paired} live=${live} folder=${folder} readOnly=${readOnly} prepare=${gitignore.apply} close=${close} />`}<h3>With a new machine</h3>
    <div class="stack" aria-live="polite">${valid ? html`<${Invitation} folder=${folder} made=${made} cancel=${cancel} />`
      : joiner ? html`<${Joined} live=${live} folder=${folder} joiner=${joiner} />`
      : html`${made && html`<${Note}>The code is no longer valid.<//>`}
        <${Invitations} folders=${[folder]} /><p class="quiet">An invitation lets one machine join. A new one replaces the last.</p>
        <div class="actions">${gitignore.ready && html`<${Button} class="primary" act=${invite}>Create an invitation<//>`}</div>`}</div><//>`
}

export const share = folder => open(Share, { path: folder.path, name: folder.name })

function Member({ folder, member }) {
  const live = useContext(Live)
  const verdict = [...folder.verdict.peers, ...folder.verdict.guests || []].find(p => p.peer.id === member.id), peer = verdict?.peer
  const machine = live.machines.find(m => m.id && m.id === peer?.machine_id)
  const name = visible(member.label || member.short)
  const question = {
    folder, node: member.id, title: `Remove ${name} from ${folder.name}?`, yes: 'Remove it from this folder',
    text: 'No machine will sync this folder with it again. It keeps the files that it has, and its other folders. To remove it from all, open the machine.',
  }
  const remove = async () => {
    if (!await askToRemove(question)) return
    const { locks, unreached } = await post(folder, 'v1/members/forget', { node: member.id })
    if (machine?.stored && !machine.stored.folders.some(s => s.suspended)) await post(manage, 'machine/keep', { machine: machine.id }) // as the question has said
    const notes = [locks, unreached && visible(notReached(unreached))].filter(Boolean)
    return notes.length > 0 ? `Removed ${name}. ${notes.map(sentence).join(' ')}` : undefined
  }
  return html`<li><span class="quiet"><${Icon} name="machine" /></span>
    <span class="text"><b>${machine ? html`<a href=${machineLink(machine)}><bdi>${name}</bdi></a>` : html`<bdi>${name}</bdi>`}</b> <span class="quiet">${[member.witness && 'Witness', member.guest && 'Guest, read-only', peer?.address_in_use || peer?.address, route(peer), verdict && peerNote(verdict), !verdict?.detail && peer?.error].filter(Boolean).join(' · ')}</span></span>
    ${member.self ? html`<span class="pill busy">This machine</span>` : verdict && html`<${Pill} verdict=${verdict} />`}<div class="actions fixed">${!member.self && may(folder).share && html`<${Button} class="plain danger" aria-label=${'Remove ' + name}
      act=${remove}>Remove<//>`}</div></li>`
}

export const Members = ({ folder }) => html`<div class="bar"><p class="quiet">These machines have the folder. ${limit(folder)}</p>
    ${may(folder).share && html`<${Button} icon="plus" act=${() => share(folder)}>Add a machine<//>`}</div>
  <ul class="card rows">${folder.members.filter(m => m.state !== 'forgotten' && !m.store).map(m => html`<${Member} key=${m.id} folder=${folder} member=${m} />`)}</ul>`
