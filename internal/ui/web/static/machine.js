// Another machine: its folders, and what is done to it for all of them at once.
import { useContext, useState } from './vendor/hooks.mjs'
import { get, link, manage, post } from './api.js'
import { html, open, useLoad, Back, Button, Field, Form, Note, Pending, Pill, Row } from './parts.js'
import { lacking, offers, peerNote, route, wasRemoved, Live } from './state.js'
import { baseName, count, sentence, some, visible } from './words.js'
import { useGitignore, Access } from './grant.js'
import { LastCopies } from './lastcopies.js'
import { Offers } from './offers.js'

// connection sums up how a machine is connected.
export function connection({ folders, shares, guest }) {
  const connected = new Set(shares.filter(s => s.connected).map(s => s.folder)).size
  const partly = connected > 0 && connected < folders.length
  return [guest && 'Guest', partly ? `${connected} of ${folders.length} folders connected` : count(folders.length, 'shared folder'),
    ...new Set(shares.map(s => route(s.peer)))].filter(Boolean).join(' · ')
}

// Edit is a dialog that changes one field of a machine.
function Edit({ machine, title, submit, call, field, close }) {
  const live = useContext(Live)
  const act = async ({ value }) => {
    await post(manage, 'machine/' + call, { machine: machine.id, [field.key]: value.trim() })
    live.refresh()
    close()
  }
  return html`<${Form} title=${title} submit=${submit} act=${act} close=${close}><${Field} name="value" ...${field} /><//>`
}

const rename = machine => open(Edit, {
  machine, title: `Rename ${machine.name}`, submit: 'Save the name', call: 'rename',
  field: { key: 'name', label: 'Name', required: true, defaultValue: machine.stored.name, hint: 'Only this machine uses the new name.' },
})

const setAddress = machine => open(Edit, {
  machine, title: `Address of ${machine.name}`, submit: 'Save the address', call: 'address',
  field: {
    key: 'address', label: 'Address', placeholder: 'home.example.net:7373', defaultValue: machine.stored.address,
    hint: 'A host name or IP address, and a port. All folders try it first, and then the addresses that the machine announces.',
  },
})

const folderNames = shares => some([...new Set(shares.map(s => baseName(s.folder)))], 20)

const Sentences = ({ list }) => html`<ul class="bullets">${list.map(text => html`<li>${sentence(visible(text))}</li>`)}</ul>`

// notReached names the members that may not know of a removal.
export const notReached = names => `not reached: ${names.join(', ')}. These sync with it until they meet a running member that knows of the removal`

function Removed({ name, removal: { folders, uncovered }, close }) {
  const { done = [], later = [], refused = [] } = Object.groupBy(folders, f => f.read_only ? 'refused' : f.done ? 'done' : 'later')
  const notes = folders.filter(f => f.error || f.locks).map(f => `${baseName(f.folder)}: ${f.error || f.locks}`)
    .concat(folders.filter(f => f.unreached).map(f => `${baseName(f.folder)}: ${notReached(f.unreached)}`))
  return html`<${Form} title=${`Removed ${name}`} close=${close}>
    ${done.length > 0 && html`<p>It is no longer a member of ${count(done.length, 'folder')}: ${folderNames(done)}.</p>`}
    ${refused.length > 0 && html`<p>It stays a member of these, and is not notified. Only this machine refuses it there: ${folderNames(refused)}.</p>`}
    ${later.length > 0 && html`<p>It is removed from these when they next start, and now on the members that were reached: ${folderNames(later)}.</p>`}
    ${notes.length > 0 && html`<div class="warn" role="alert"><${Sentences} list=${notes} /></div>`}
    ${uncovered?.length > 0 && html`<h3>Left for you to do</h3><${Sentences} list=${uncovered} />`}<//>`
}

function Removal({ id, name, close }) {
  const live = useContext(Live)
  const plan = useLoad(() => get(manage, 'machine/removal', { machine: id }), [])
  const { folders, offers, uncovered } = plan.data || {}
  const { everywhere, onlyHere } = Object.groupBy(folders ?? [], f => f.read_only ? 'onlyHere' : 'everywhere')
  const these = list => { const n = new Set(list.map(f => f.folder)).size; return n === 1 ? 'this folder' : `these ${n} folders` }
  const act = async () => {
    const removal = await post(manage, 'machine/remove', { machine: id })
    live.refresh()
    location.hash = '#/'
    open(Removed, { name, removal })
  }
  return html`<${Form} title=${`Remove ${name} from all folders?`} submit=${plan.data && 'Remove the machine'} danger act=${act} close=${close}><${Pending} of=${plan} />
    ${plan.data && html`<p>${everywhere && html`No machine will sync ${these(everywhere)} with it again: <b>${folderNames(everywhere)}</b>. `}
        ${onlyHere && html`It stays a member of ${these(onlyHere)}, where only this machine will refuse it: <b>${folderNames(onlyHere)}</b>.`}
        ${offers?.length > 0 && ` ${count(offers.length, 'open offer is', 'open offers are')} cancelled.`} It keeps the files that it has.</p>
      ${folders.filter(f => f.others).map(f => html`<p>In ${baseName(f.folder)}, this also cuts it off from: <b>${visible(f.others.join(', '))}</b>.</p>`)}
      ${everywhere && html`<p>The machines that hear of this refuse it in their other folders too, until their users keep it.</p>`}
      <p>To take only this machine out of a folder, remove that folder instead.</p>
      ${folders.map(f => html`<${LastCopies} of=${f.last_copies} label=${baseName(f.folder)} />`)}
      ${uncovered?.length > 0 && html`<h3>This does not cover</h3><${Sentences} list=${uncovered} />`}`}<//>`
}

export const removeMachine = (id, name) => open(Removal, { id, name })

function OfferAll({ machine, close }) {
  const live = useContext(Live)
  const now = live?.machines.find(m => m.id === machine.id) || machine, lacked = live ? lacking(live, now) : []
  const folders = lacked.filter(f => !wasRemoved(now, f)), leftOut = lacked.filter(f => wasRemoved(now, f))
  const [access, setAccess] = useState(machine.guest ? 'read-only' : 'full')
  const gitignore = useGitignore(folders)
  const act = async () => {
    await gitignore.apply()
    const { offered, failed } = await post(manage, 'machine/offer', { machine: machine.id, access, path: folders.map(f => f.path) })
    if (failed.length > 0) throw new Error(`Offered ${count(offered, 'folder')}, but not ${some(failed.map(f => baseName(f.path)))}: ${failed[0].cause}`)
    close()
    return `Offered ${count(offered, 'folder')} to ${machine.name}${access === 'full' ? '' : ', read-only'}. They sync once you accept them there.`
  }
  return html`<${Form} title=${`Offer all folders to ${machine.name}?`} submit=${gitignore.ready && folders.length > 0 && 'Offer the folders'} act=${act} close=${close}>
    <p>${machine.guest && 'It is only a guest so far. '}It is offered ${count(folders.length, 'more folder')}: <b>${some(folders.map(f => f.name), 20)}</b>.</p>
    ${leftOut.length > 0 && html`<${Note}>Left out, because it was removed from there: ${some(leftOut.map(f => f.name), 20)}. To offer such a folder again, share it by itself.<//>`}
    <${Access} value=${access} set=${setAccess} />${gitignore.question}<//>`
}

export const canOfferAll = (live, machine) => lacking(live, machine).some(f => !wasRemoved(machine, f))

export const offerAll = machine => open(OfferAll, { machine })

function Shared({ machine, folder }) {
  const share = machine.shares.find(s => s.folder === folder)
  const note = share ? [share.guest && 'Guest, read-only', route(share.peer), peerNote(share)].filter(Boolean).join(' · ') : 'Not running on this machine'
  return html`<${Row} icon="folder" href=${link(folder, 'machines')} name=${folder.name} verdict=${share || folder.verdict} note=${note} title=${share?.peer.error || note} />`
}

export function Machine({ machine }) {
  const live = useContext(Live), { stored } = machine
  const failure = machine.shares.find(s => !s.connected && !s.detail && s.peer.error)?.peer.error
  const others = (stored?.addresses || []).filter(a => a !== stored.address)
  const offering = canOfferAll(live, machine) && html`<${Button} icon="share" class=${!machine.guest && 'primary'} act=${() => offerAll(machine)}>Offer all folders…<//>`
  return html`<${Back} /><div class="title"><div><div class="line"><h1 tabindex="-1"><bdi>${machine.name}</bdi></h1><${Pill} verdict=${machine} /></div>
        <p class="quiet">${connection(machine)}</p></div>
      ${stored && html`<div class="actions">
        ${!machine.guest && offering}
        <${Button} act=${() => rename(machine)}>Rename…<//><${Button} act=${() => setAddress(machine)}>Set the address…<//>${machine.guest && offering}
        ${stored.actions?.remove && html`<${Button} class="danger" act=${() => removeMachine(machine.id, machine.name)}>Remove…<//>`}</div>`}</div>
    ${stored && !stored.actions?.remove && html`<${Note}>Only a full member of a folder can remove a machine. To stop syncing with this one, remove its folders here.<//>`}
    ${stored && html`<dl id="addresses" class="card facts"><dt>Address</dt><dd>${visible(stored.address || '') || html`<span class="quiet">Automatic</span>`}</dd>
      ${others.length > 0 && html`<dt>Known addresses</dt><dd>${visible(some(others))}</dd>`}<dt>ID</dt><dd><code>${stored.id.slice(0, 16)}</code></dd>
      ${failure && html`<dt>Last attempt</dt><dd class="quiet">${visible(failure)}</dd>`}</dl>`}
    ${stored?.claimed === false && html`<${Note}>It has not proved which machine it is on: it runs an earlier release, or has not connected since.
      Its other folders may be listed as other machines.<//>`}
    <${Offers} list=${offers(live.folders).filter(o => o.machine_id === machine.id)} />
    <section id="shared" aria-labelledby="shared-title"><h2 id="shared-title">Folders that it has</h2>
      <ul class="card compact">${machine.folders.map(f => html`<${Shared} key=${f.path} machine=${machine} folder=${f} />`)}</ul></section>`
}
