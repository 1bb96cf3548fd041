// The common tasks, and where the manual is.
import { html, Back } from './parts.js'

const tasks = {
  'Pair a new machine': html`Choose <b>Share</b> at a folder, and create an invitation. On the other machine choose <b>Join a folder</b>, and enter the address and the code.`,
  'Give it your other folders': html`Open the machine in the overview, and choose <b>Offer all folders</b>. On that machine choose <b>Accept all</b>.`,
  'Remove a lost machine': html`Open it, and choose <b>Remove</b>. That covers every folder of this machine, and the page lists what is left to do.`,
  'Reach a machine that has moved': html`Open it, and choose <b>Set the address</b>. One of two machines needs an open port: see its <b>Machine settings</b>. Otherwise set a relay.`,
  'Keep only some directories': html`Open the folder, and untick the others under <b>Settings</b>, <b>Directories</b>. They stay on the other machines.`,
  'Make a backup': html`Set the folder's direction to <b>Receive only</b> on the backup machine, and keep its history for longer. Both are under <b>Settings</b>.`,
  'Get a file back': html`Open the folder's <b>History</b>. It lists the deleted files, and the earlier versions on all connected machines.`,
  'Sign a browser out': html`Open <b>Machine settings</b>, at the foot of the page. A sign-in expires by itself after 30 days.`,
}

export const Help = () => html`<${Back} /><h1 tabindex="-1">Help</h1>
  <dl class="card facts">${Object.entries(tasks).map(([task, steps]) => html`<dt>${task}</dt><dd>${steps}</dd>`)}</dl>
  <p class="quiet">For everything else, run <code>resonate help</code> or <code>man resonate</code>. The packages install the manual in <code>/usr/share/doc/resonate</code>.</p>`
