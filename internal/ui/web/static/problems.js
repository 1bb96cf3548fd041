// Problems: a line for each cause, with the actions that fix it.
import { useContext, useState } from './vendor/hooks.mjs'
import { get, link, manage, post, Name } from './api.js'
import { ask, forAll, html, Button, Icon, Path } from './parts.js'
import { Live } from './state.js'
import { TakeOver } from './locks.js'
import { removeMachine } from './machine.js'
import { Remove } from './settings.js'
import { count, pattern, sentence, some, visible } from './words.js'

// heldFor returns the changes that are held for one cause. The status lists only the first of them.
const heldFor = async (folder, cause) => (await get(folder, 'v1/held')).filter(h => h.cause === cause)

// settle approves or reverts held changes.
async function settle(folder, call, held) {
  const paths = held.map(h => Name.of(h))
  const batch = 5000 // a request has a size limit; one without paths would mean all changes
  for (let i = 0; i < paths.length; i += batch) await post(folder, call, { path: paths.slice(i, i + batch) })
}

// undo reverts the changes that are held for one cause, if the user agrees.
async function undo(folder, cause) {
  const held = await heldFor(folder, cause)
  if (held.length === 0) return
  const onlyDeleted = held.every(h => h.kind === 'deleted'), amount = count(held.length, onlyDeleted ? 'deletion' : 'change')
  const text = onlyDeleted ? 'The deleted files come back from the other machines.'
    : 'The synced versions come back. Files that were edited or added on this machine leave the folder, and move to its history.'
  if (!await ask({ title: `Undo ${amount}?`, text, yes: 'Undo ' + amount, danger: !onlyDeleted })) return
  await settle(folder, 'v1/held/revert', held)
  return `Undoing ${amount}. ${onlyDeleted ? text : 'What was edited or added here moves to the history. You can restore it under History, All versions.'}`
}

const start = folder => post(manage, 'start', { path: folder.path })

function Fix({ problem: { kind, title, folders, cause, moved_to, machine_id } }) {
  const machine = useContext(Live).machines.find(m => m.id === machine_id)
  const [folder] = folders
  if (kind === 'stopped') return html`<${Button} act=${() => forAll(folders, start)}>${folders.length > 1 ? 'Start all' : 'Start'}<//>`
  if (kind === 'conflicts') return html`<a class="button" href=${link(folder, 'conflicts')}>Resolve</a>`
  if (kind === 'restart') return html`<${Button} act=${() => post(manage, 'restart', { path: folder.path })}>Restart<//>`
  if (kind === 'moved') return html`<${Button} act=${() => start({ path: moved_to })}>Continue there<//>`
  if (kind === 'missing') return html`<${Remove} folder=${folder} />`
  if (kind === 'locks') return html`<${TakeOver} folders=${folders} />`
  if (kind === 'machine' && machine) return html`<${Button} class="plain" act=${() => post(manage, 'machine/keep', { machine: machine.id })}>Keep<//>
    <${Button} class="danger" act=${() => removeMachine(machine.id, machine.name)}>Remove…<//>`
  if (kind !== 'held' && kind !== 'local') return null
  return html`<${Button} act=${() => undo(folder, cause)}>Undo<//>
    ${kind === 'held' && html`<${Button} act=${async () => settle(folder, 'v1/held/approve', await heldFor(folder, cause))}
      confirm=${{ title, text: 'If you approve, all machines apply the changes. They keep the old versions in their history.', yes: 'Approve and sync' }}>Approve<//>`}`
}

function Details({ problem: { folders, remedy, paths = [], more = 0 } }) {
  return html`<div class="details">${remedy && html`<p>${sentence(remedy)}</p>`}
    <ul>${paths.map(p => html`<li key=${p.path}><${Path} text=${p.path || 'The whole folder'} />
      ${p.ignorable && html`<${Button} class="plain" aria-label=${`Ignore ${p.path} on this machine`}
        act=${() => post(folders[0], 'v1/ignore/add', { pattern: pattern(p.path) })}>Ignore on this machine<//>`}</li>`)}
      ${more > 0 && html`<li class="quiet">and ${more.toLocaleString()} more</li>`}</ul></div>`
}

function Problem({ problem, named }) {
  const [open, setOpen] = useState(false)
  return html`<li><span class=${problem.level}><${Icon} name=${{ conflicts: 'conflict', stopped: 'stop' }[problem.kind] || 'warn'} /></span>
    <p class="text"><b>${visible(problem.title)}</b>${named && problem.kind !== 'machine' && html`${['stopped', 'missing', 'moved'].includes(problem.kind) ? ': ' : ' in '}<bdi>${some(problem.folders.map(f => f.name))}</bdi>`}
      ${problem.cause && html` <span class="quiet">– ${visible(problem.cause)}</span>`}</p>
    <div class="actions">${(problem.remedy || problem.paths) && html`<button class="plain" aria-expanded=${open} onClick=${() => setOpen(!open)}>Details</button>`}<${Fix} problem=${problem} /></div>
    ${open && html`<${Details} problem=${problem} />`}</li>`
}

// Problems lists the server's problems. With named, each line names its folders.
export const Problems = ({ list, named }) => list.length > 0 && html`<ul id="problems" class="card rows" aria-label="Problems">
  ${list.map(p => html`<${Problem} key=${p.key} problem=${p} named=${named} />`)}</ul>`
