// What has changed lately, and who has it by now.
import { html, Section } from './parts.js'
import { when } from './words.js'

const shown = 30

// done tells in a word what happened to a path.
function done(e) {
  if (e.kind === 'conflict') return 'changed on two machines at once'
  if (e.from) return html`moved here from <span class="path">${e.from}</span>`
  return e.what === 'deleted' ? 'deleted' : 'changed'
}

// name is what a node is called. Those that are away are known by their ID alone, of which a member has more.
function name(folder, node) {
  const m = node.name || !node.id ? null : folder.members.find(m => m.id.startsWith(node.id) || node.id.startsWith(m.id))
  return node.name || (m ? m.name : node.id)
}

function Has({ folder, change }) {
  const list = change.has || []
  if (change.all) return html`<span class="yes">received by ${list.length > 1 || list.length === 0 ? 'all machines' : name(folder, list[0])}</span>`
  const has = list.filter(p => p.has === 'yes'), lacks = list.filter(p => p.has !== 'yes')
  const names = list => list.map(p => name(folder, p)).join(', ')
  return html`${has.length > 0 && html`<span class="yes">received by ${names(has)}</span>`}${has.length > 0 && lacks.length > 0 && '; '}
    ${lacks.length > 0 && html`<span class="state">not confirmed by ${names(lacks)}</span>`}`
}

export function Changes({ id, title, folders }) {
  const all = folders.flatMap(f => f.changes.map(c => ({ f, c }))).sort((a, b) => a.c.event.time < b.c.event.time ? 1 : -1).slice(0, shown)
  return html`<${Section} id=${id} title=${title}>
    ${all.length === 0 && html`<p class="quiet">Nothing has changed in the last day.</p>`}
    <ul class="list">${all.map(({ f, c }) => html`<li key=${f.key + c.event.time + c.event.path}><time datetime=${c.event.time}>${when(c.event.time)}</time>${' '}
      <span class="path">${c.event.path}</span> ${done(c.event)}${c.event.author && ` by ${name(f, c.event.author)}`}
      ${folders.length > 1 && html` <span class="of">in ${f.status.folder.path}</span>`} <${Has} folder=${f} change=${c} /></li>`)}</ul><//>`
}
