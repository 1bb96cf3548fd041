// Folders that other machines offer to this one, and this machine's offers and invitations that are not accepted yet.
import { useState } from './vendor/hooks.mjs'
import { manage, post } from './api.js'
import { html, notify, Button, Icon } from './parts.js'
import { byName, count, size, some, visible, when } from './words.js'
import { acceptAll, acceptOffer, peerOf } from './add.js'

const states = {
  pending: 'That machine has yet to accept.',
  queued: 'The offer is delivered when that machine connects.',
  declined: 'It was declined.',
}

const accessOf = it => it.read_only ? 'read-only' : 'with full access'

// hintOf is the daemon's advice for an offer. It may end with a command, so it has no full stop.
const hintOf = ({ hint }) => hint ? ' ' + hint[0].toUpperCase() + hint.slice(1) : ''

// stateOf says what has become of an offer that this machine has made.
const stateOf = offer => states[offer.state] + (offer.state === 'declined' ? '' : ` It is valid until ${when(offer.until)}.`) + hintOf(offer)

// sizeOf adds up the sizes of offered folders, as far as their machine has said them.
function sizeOf(offers) {
  const [files, bytes] = ['files', 'bytes'].map(field => offers.reduce((n, o) => n + (o[field] || 0), 0))
  return files > 0 && html` <span class="quiet">(${count(files, 'file')}, ${size(bytes)})</span>`
}

function Offer({ offer }) {
  const name = html`<b><bdi>${visible(offer.in ? offer.in + '/' + offer.folder : offer.folder)}</bdi></b>`, peer = html`<bdi>${peerOf(offer)}</bdi>`
  const button = (verb, act, kind) => html`<${Button} class=${kind} aria-label=${`${verb} ${offer.folder}`} act=${act}>${verb}<//>`
  const send = call => () => post(manage, call, { offer: offer.id })
  return html`<li><span class="busy"><${Icon} name=${offer.received ? 'join' : 'share'} /></span>
    <p class="text">${offer.received ? html`${peer} offers the folder ${name}${offer.read_only && ', read-only'}${sizeOf([offer])}` : html`You offered ${name} to ${peer}, ${accessOf(offer)}. <span class="quiet">${stateOf(offer)}</span>`}</p>
    <div class="actions">${offer.received ? [button('Decline', send('decline'), 'plain'), button('Accept', () => acceptOffer(offer), 'primary')]
      : button(offer.state === 'declined' ? 'Dismiss' : 'Withdraw', send('withdraw'))}</div></li>`
}

// Several are the offers of one machine, or to one, that have the same state. Those to a machine also grant the same.
function Several({ offers }) {
  const [open, setOpen] = useState(false)
  const [{ received, state }] = offers, peer = html`<bdi>${peerOf(offers[0])}</bdi>`, folders = html`<b>${offers.length} folders</b>`
  const send = call => async () => { for (const offer of offers) await post(manage, call, { offer: offer.id }) }
  return html`<li><span class="busy"><${Icon} name=${received ? 'join' : 'share'} /></span>
      <p class="text">${received ? html`${peer} offers ${folders}: <span class="quiet">${some(offers.map(o => o.name))}</span>${sizeOf(offers)}`
        : html`You offered ${folders} to ${peer}, ${accessOf(offers[0])}. <span class="quiet">${states[state] + hintOf(offers[0])}</span>`}</p>
      <div class="actions"><button class="plain" aria-expanded=${open} onClick=${() => setOpen(!open)}>${open ? 'Hide' : 'Show each'}</button>
        ${received ? html`<${Button} class="plain" act=${send('decline')}>Decline all<//><${Button} class="primary" act=${() => acceptAll(offers)}>Accept all…<//>`
          : html`<${Button} act=${send('withdraw')}>${state === 'declined' ? 'Dismiss' : 'Withdraw'} all<//>`}</div></li>
    ${open && offers.map(offer => html`<${Offer} key=${offer.id} offer=${offer} />`)}`
}

export function Offers({ list }) {
  const named = list.map(o => ({ ...o, name: visible(o.folder) })).sort(byName)
  const groups = Map.groupBy(named, o => [o.received || !!o.read_only, o.received, o.state, o.machine_id || o.peer].join())
  return list.length > 0 && html`<ul id="offers" class="card rows" aria-label="Offers">
    ${[...groups].map(([key, offers]) => offers.length > 1 ? html`<${Several} key=${key} offers=${offers} />` : html`<${Offer} key=${key} offer=${offers[0]} />`)}</ul>`
}

// cancelCode cancels one invitation. Its warning stays until it is dismissed.
export async function cancelCode(folder, { id }) {
  const { unheard } = await post(folder, 'v1/invite/cancel', { id })
  if (unheard) notify(`The code is cancelled here. Machines that are not connected accept it until they hear of that: ${some(unheard.map(visible))}. To end that now, cancel it there too.`, true)
}

// Invitations lists the codes with which a machine can still join some folders.
export function Invitations({ folders }) {
  const rows = folders.flatMap(folder => (folder.status?.invitations || []).map(it => html`<li key=${folder.path + it.id}><span class="busy"><${Icon} name="share" /></span>
    <p class="text">An invitation to <b><bdi>${folder.name}</bdi></b> is open, ${accessOf(it)}. <span class="quiet">Whoever has its code can join until ${when(it.until)}.${it.reusable && html` It is reusable: <bdi>${visible(it.by)}</bdi> made it for any number of machines${it.ephemeral_seconds > 0 && ', which are forgotten when they stay away'}.`}</span></p>
    <div class="actions"><${Button} aria-label=${'Cancel the invitation to ' + folder.name} act=${() => cancelCode(folder, it)}>Cancel<//></div></li>`))
  return rows.length > 0 && html`<ul class="card rows invitations" aria-label="Open invitations">${rows}</ul>`
}
