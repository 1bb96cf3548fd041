// What is wrong, and what can be done about it.
import { useState } from './vendor/hooks.mjs'
import { html, Do, Of, Section } from './parts.js'
import { get, post, path, field } from './api.js'
import { count } from './words.js'
import { Conflict } from './conflict.js'

// groups puts together what is held for one cause.
function groups(list) {
  const by = new Map()
  for (const it of list) by.set(it.cause, [...(by.get(it.cause) || []), it])
  return [...by.values()]
}

// troubles counts what is wrong with a folder.
export const troubles = f => f.conflicts.length + groups(f.status.held).length + f.status.problems.length + f.status.problems_more + others(f).length

// others are troubles of the folder as a whole: each has a cause, and perhaps a remedy.
function others(f) {
  const st = f.status, list = []
  if (/^(stopped|forgotten)/.test(st.state)) list.push({ cause: st.state })
  if (st.watch.cause) list.push({ cause: st.watch.cause, remedy: st.watch.remedy })
  if (st.paused) return list // a pause explains why peers and locks are unavailable
  if (st.locks) list.push({ cause: 'Locks: ' + st.locks })
  for (const p of st.peers) if (p.state === 'refused') list.push({ cause: `${p.name || p.address} refuses this machine: ${p.error}` })
  return list
}

const Paths = ({ list, more }) => html`<ul class="paths">${list.slice(0, 5).map(h => html`<li key=${h.path}>${h.kind && h.kind + ': '}<span class="path">${h.path}</span></li>`)}
  ${list.length + more > 5 && html`<li>and ${(list.length + more - 5).toLocaleString()} more</li>`}</ul>`

// Held lists the changes that need approval for one cause.
function Held({ folder, list, only }) {
  const more = only ? folder.status.held_more : 0
  // The status has some of them; the daemon knows all. What is held by now for another cause is not meant.
  const settle = call => async () => {
    const all = (await get(folder, 'v1/held')).filter(h => h.cause === list[0].cause)
    await post(folder, call, ...all.map(h => path(h)))
  }
  return html`<li class="trouble"><h3>${count(list.length + more, 'change needs', 'changes need')} approval <${Of} folder=${folder} all=${folder.all} /></h3>
    <p>${list[0].cause}</p><${Paths} list=${list} more=${more} />
    <p><${Do} act=${settle('held/revert')}>Undo it<//> ${list[0].kind !== 'local' && html`<${Do} act=${settle('held/approve')}>Approve and sync it<//>`}</p></li>`
}

// escaped makes a pattern that means one path alone, as gitignore(5) has it.
const escaped = p => '/' + p.replace(/[\\*?[\] ]/g, '\\$&')

const Problem = ({ folder, problem }) => html`<li class="trouble"><h3><span class="path">${problem.path || 'the folder'}</span> cannot be synced <${Of} folder=${folder} all=${folder.all} /></h3>
  <p>${problem.cause}. ${problem.remedy}</p>
  ${problem.path && !problem.path_base64 && html`<p><${Do} act=${() => post(folder, 'ignore/add', field('pattern', escaped(problem.path)))}>Leave it out on this machine<//></p>`}</li>`

const Other = ({ folder, it }) => html`<li class="trouble"><h3>${folder.status.folder.path}</h3><p>${it.cause}${it.remedy && '; ' + it.remedy}</p></li>`

// conflictsShown is how many conflicts of a folder are listed at first, and added by each click.
const conflictsShown = 20

function Conflicts({ folder }) {
  const [shown, setShown] = useState(conflictsShown)
  const more = folder.conflicts.length - shown
  return html`${folder.conflicts.slice(0, shown).map(c => html`<${Conflict} key=${c.path} folder=${folder} conflict=${c} />`)}
    ${more > 0 && html`<li>and ${count(more, 'more conflict', 'more conflicts')} <button onClick=${() => setShown(shown + conflictsShown)}>Show more</button></li>`}`
}

function inFolder(f) {
  const held = groups(f.status.held)
  return [
    others(f).map(it => html`<${Other} key=${f.key + it.cause} folder=${f} it=${it} />`),
    held.map(list => html`<${Held} key=${f.key + list[0].cause} folder=${f} list=${list} only=${held.length === 1} />`),
    f.status.problems.map(p => html`<${Problem} key=${f.key + p.path} folder=${f} problem=${p} />`),
    f.status.problems_more > 0 && html`<li key=${f.key + 'more'}>and ${count(f.status.problems_more, 'path', 'paths')} more that cannot be synced</li>`,
    html`<${Conflicts} key=${f.key + 'conflicts'} folder=${f} />`,
  ]
}

const Stopped = ({ it }) => html`<li class="trouble"><h3><span class="path">${it.path}</span> is not syncing</h3>
  <p>Its daemon is not running. Start it with: <code>${it.start}</code></p></li>`

export function Trouble({ folders, stopped, loading }) {
  const wrong = folders.reduce((n, f) => n + troubles(f), stopped.length)
  const summary = wrong ? count(wrong, 'thing needs', 'things need') + ' a look.' : loading.length ? 'Loading…' : 'Nothing needs your attention.'
  return html`<${Section} id="trouble" title="Trouble">
    <p aria-live="polite" class=${wrong || loading.length ? '' : 'fine'}>${summary}</p>
    <ul class="troubles">${stopped.map(it => html`<${Stopped} key=${it.path} it=${it} />`)}
      ${folders.map(f => inFolder({ ...f, all: folders }))}</ul><//>`
}
