// Problems: a line for each cause, with the actions that fix it.
import { useContext, useState } from './vendor/hooks.mjs'
import { link, manage, post } from './api.js'
import { forAll, html, Button, Icon, Path } from './parts.js'
import { may, Live } from './state.js'
import { approve, undo } from './held.js'
import { TakeOver } from './locks.js'
import { removeMachine } from './machine.js'
import { Remove } from './settings.js'
import { pattern, sentence, some, visible } from './words.js'

const start = folder => post(manage, 'start', { path: folder.path })

function Fix({ problem: { kind, folders, cause, moved_to, machine_id, actions } }) {
  const machine = useContext(Live).machines.find(m => m.id === machine_id)
  const [folder] = folders
  if (kind === 'stopped') return html`<${Button} act=${() => forAll(folders, start)}>${folders.length > 1 ? 'Start all' : 'Start'}<//>`
  if (kind === 'conflicts') return html`<a class="button" href=${link(folder, 'conflicts')}>${may(folder).change ? 'Resolve' : 'Show'}</a>`
  if (kind === 'restart') return html`<${Button} act=${() => post(manage, 'restart', { path: folder.path })}>Restart<//>`
  if (kind === 'moved') return html`<${Button} act=${() => start({ path: moved_to })}>Continue there<//>`
  if (kind === 'missing') return html`<${Remove} folder=${folder} />`
  const decide = count => post(manage, 'gitignore', { path: folder.path, count })
  if (kind === 'gitignore') return html`<${Button} class="plain" act=${() => decide(false)}>Send them, also secrets<//>
    <${Button} act=${() => decide(true)}>Leave them out<//>`
  if (kind === 'locks') return html`<${TakeOver} folders=${folders} />`
  if (kind === 'machine' && machine) return html`<${Button} class="plain" act=${() => post(manage, 'machine/keep', { machine: machine.id })}>Keep<//>
    <${Button} class="danger" act=${() => removeMachine(machine.id, machine.name)}>Remove…<//>`
  return html`${actions.revert && html`<${Button} act=${() => undo(folder, cause)}>Undo<//>`}
    ${actions.approve && html`<${Button} act=${() => approve(folder, cause)}>Approve<//>`}`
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
