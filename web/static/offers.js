// Folders that other machines offer to this one, and this machine's offers that are not accepted yet.
import { manage, post } from './api.js'
import { html, Button, Icon } from './parts.js'
import { host, visible } from './words.js'
import { acceptOffer } from './add.js'

const states = {
  pending: 'Accept it on that machine.',
  queued: 'The offer is delivered when that machine connects.',
  unsupported: 'Its resonate is too old for offers: upgrade it, or use an invitation.',
  declined: 'It was declined.',
}

function Offer({ offer }) {
  const name = html`<b><bdi>${visible(offer.folder)}</bdi></b>`, peer = html`<bdi>${host(offer.peer)}</bdi>`
  const button = (verb, act, kind) => html`<${Button} class=${kind} aria-label=${`${verb} ${offer.folder}`} act=${act}>${verb}<//>`
  const send = call => () => post(manage, call, { offer: offer.id })
  return html`<li><span class="busy"><${Icon} name=${offer.received ? 'join' : 'share'} /></span>
    <p class="text">${offer.received ? html`${peer} offers the folder ${name}` : html`You offered ${name} to ${peer}. <span class="quiet">${states[offer.state]}</span>`}</p>
    <div class="actions">${offer.received ? [button('Decline', send('decline'), 'plain'), button('Accept', () => acceptOffer(offer), 'primary')]
      : button(offer.state === 'declined' ? 'Dismiss' : 'Withdraw', send('withdraw'))}</div></li>`
}

export const Offers = ({ list }) => list.length > 0 && html`<ul id="offers" class="card rows" aria-label="Offers">
  ${list.map(offer => html`<${Offer} key=${offer.id + offer.received} offer=${offer} />`)}</ul>`
