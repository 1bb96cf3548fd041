// The conflicts of a folder, a page at a time. Each machine has its own column, this machine the first.
import { useEffect, useState } from './vendor/hooks.mjs'
import { get, link, post, Name } from './api.js'
import { html, open, useKeptFocus, useList, Button, Empty, Pages, Path, Pending, Search } from './parts.js'
import { limit, may } from './state.js'
import { author, count, edited, size, visible, when, whose } from './words.js'
import { Compare } from './compare.js'
import { resumeMerge } from './merge.js'

async function resolve(folder, fields) {
  const { resolved, failed, cause } = await post(folder, 'conflicts', fields)
  if (failed) throw new Error(failed + resolved === 1 ? cause : `${failed.toLocaleString()} of ${count(failed + resolved, 'conflict')} could not be resolved: ${cause}`)
  return resolved ? `Resolved ${count(resolved, 'conflict')}.` : 'That was resolved already.'
}

// Comparisons are the buttons that show each copy beside the file, in the order of the authors. Without merging, they only show.
function Comparisons({ folder, path, mine, copies, authors, merging, children }) {
  const column = v => authors.findIndex(a => a.node === v.node)
  const button = (shown, name, copy) => html`<button key=${shown.at(-1).path + name} class="plain" aria-label=${`${shown.length > 1 ? 'Compare' : 'View'} ${name}`}
    onClick=${() => open(Compare, { folder, path, copy, versions: shown.toSorted((a, b) => column(a) - column(b)) })}>${children || (shown.length > 1 ? 'Compare' : 'View')}</button>`
  if (!mine || copies.length === 0) return button([mine, ...copies].filter(Boolean), path)
  return copies.map(copy => button([mine, copy], path + (copies.length > 1 ? ' from ' + whose(copy) : ''), merging && mine.kind === 'file' && copy.kind === 'file' ? copy : undefined))
}

// Renamed explains a split: a file or directory that a rename has left under two names.
function Renamed({ conflict: { path, split: { from, to, directory, old } } }) {
  const name = text => html`<b><bdi>${visible(text)}</bdi></b>`
  return html`<p class="quiet">${from === path ? html`It was renamed to ${name(to)}, but changes from another machine have kept the old name.`
      : html`${name(from)} was renamed to ${name(path)} on one machine, and to ${name(to)} on another.`}
    ${old && (directory ? html` A choice moves its files into ${name(to)}, and applies to those that both have.` : html` The version that you keep will be ${name(to)}.`)}</p>`
}

// Conflict shows a file with its conflict copies. In a split, the old name counts as a copy of the new one.
function Conflict({ folder, conflict, authors, checked, toggle }) {
  const { path, split } = conflict
  const { mine, copies } = split?.old ? { mine: split.new, copies: [split.old] } : conflict
  const versions = [mine, ...copies].filter(Boolean)
  const keep = (keep, of) => () => resolve(folder, { path: Name.of(conflict), count: 1, keep, of })
  const newer = v => versions.length > 1 && versions.every(w => w === v || new Date(edited(w)) < new Date(edited(v)))
  const resolving = may(folder).change
  return html`<li><label class="file">${resolving && html`<input type="checkbox" checked=${checked} onChange=${toggle} />`}<${Path} text=${path} /></label>
    ${authors.map(a => html`<div key=${a.node} class="cell">${versions.filter(v => v.node === a.node).map(v => html`<div key=${v.path} class="version">
      ${resolving && html`<${Button} aria-label=${`Keep ${split ? v.path : path} from ${whose(v)}`} act=${keep('version', Name.of(v))}>Keep<//>`}
      <span><b class="narrow"><bdi>${author(v)}</bdi> </b>${split && html`<${Path} text=${v.path} /><br />`}${when(edited(v))} <span class="quiet">· ${v.kind === 'file' ? size(v.size) : v.kind}</span>
        ${newer(v) && html` <span class="pill busy">Newer</span>`}</span></div>`)}</div>`)}
    <div class="actions"><${Comparisons} folder=${folder} path=${path} mine=${mine} copies=${copies} authors=${authors} merging=${resolving} />
      ${resolving && html`<${Button} class="plain" aria-label=${'Keep both versions of ' + path} act=${keep('both')}>Keep both<//>`}</div>
    ${split && html`<${Renamed} conflict=${conflict} />`}</li>`
}

// Repository shows a git repository that was changed on several machines, with the steps that join the sides.
function Repository({ folder, conflict, authors }) {
  const { path, repository: { files, advice } } = conflict
  const confirm = { title: 'Remove the conflict copies?', text: 'No commit is discarded. Run the git commands first: without them, the next commit may undo changes.', yes: 'Remove the copies' }
  return html`<li class="repository"><${Path} text=${path} />
    <p>This git repository was changed on several machines: <bdi>${visible(files.map(f => f.path.slice(path.length + 1)).join(', '))}</bdi>. Before the next commit, do this on one of them:</p>
    <ol>${advice.map((step, i) => html`<li key=${i}>${visible(step.text)}${step.command && html`<pre>${visible(step.command)}</pre>`}</li>`)}</ol>
    <div class="actions">${files.map(f => html`<${Comparisons} key=${f.path} folder=${folder} path=${f.path} mine=${f.mine} copies=${f.copies} authors=${authors}>
        Compare <${Path} text=${f.path.slice(path.length + 1)} /><//>`)}
      ${may(folder).change && html`<${Button} class="plain" aria-label=${'Remove the conflict copies in ' + path} confirm=${confirm}
      act=${() => resolve(folder, { path: Name.of(conflict), count: 1, keep: 'both' })}>Remove the copies<//>`}</div></li>`
}

// Returned shows a split whose new name is not known.
function Returned({ folder, conflict }) {
  const name = Name.of(conflict)
  return html`<li class="repository"><${Path} text=${conflict.path} />
    <p>It was deleted or renamed on one machine, but changes from another have brought it back.</p>
    <p>If it has a new name, bring what you need there. Then delete it in your file manager.</p>
    <div class="actions"><a class="button plain" aria-label=${'Show ' + conflict.path} href=${link(folder, 'files', conflict.split.directory ? name : name.parent)}>Show it</a>
      ${may(folder).change && html`<${Button} class="plain" aria-label=${`Keep ${conflict.path}`}
      act=${() => resolve(folder, { path: Name.of(conflict), count: 1, keep: 'both' })}>Keep it<//>`}</div></li>`
}

// Bulk resolves the selected conflicts, or else all that match the search.
function Bulk({ folder, list, selected, done }) {
  const n = selected.length || list.data.total
  const kind = selected.length ? 'selected conflict' : list.search ? 'matching conflict' : 'conflict'
  const scope = n === 1 ? `the ${kind}` : `all ${count(n, kind)}`
  const discarded = 'The other versions move to the history, where you can restore them.'
  const choice = (label, text, keep, of) => html`<${Button} key=${keep + of} confirm=${{ title: `Resolve ${count(n, 'conflict')}?`, text, yes: 'Resolve ' + count(n, 'conflict') }}
    act=${() => resolve(folder, { search: list.data.search, path: selected, count: n, keep, of }).finally(done)}>${label}<//>`
  return html`<div class="actions" role="group" aria-label="Resolve several conflicts"><span>Version to keep in ${scope}:</span>
    ${choice('The newer', `Each file keeps the version that was modified last. ${discarded}`, 'newer')}
    ${list.data.authors.map(a => choice(`From ${whose(a)}`, `Each file keeps the version from ${whose(a)}. ${discarded}`, 'node', a.node))}
    ${choice('Both', 'Each conflict copy becomes an ordinary file, named after its machine. Renamed files keep both names.', 'both')}</div>`
}

export function Conflicts({ folder }) {
  const total = folder.status.conflicts
  const list = useList(async fields => ({ ...await get(folder, 'conflicts', fields), search: fields.search }), total + folder.status.roots.state)
  const [ticked, setTicked] = useState([])
  const keptFocus = useKeptFocus('.actions > *') // not Keep, which a second Enter would press
  useEffect(() => resumeMerge(folder), [])
  if (total === 0) return html`<div class="card"><${Empty} icon="ok" title="No conflicts"><p>If two machines change the same file at once, both versions are kept and listed here.</p><//></div>`
  if (!list.data) return html`<${Pending} of=${list} />`
  const { rows, authors } = list.data
  const selected = rows.filter(c => ticked.includes(c.path)) // only rows that the user sees
  const toggle = c => () => setTicked(ticked.includes(c.path) ? ticked.filter(p => p !== c.path) : [...ticked, c.path])
  return html`<div class="bar">${!may(folder).change ? html`<p class="quiet">${limit(folder)} Resolve conflicts on another machine.</p>` : rows.length > 0 && html`<${Bulk} folder=${folder} list=${list} selected=${selected.map(c => Name.of(c))} done=${() => setTicked([])} />`}
      <${Search} label="Filter by path" value=${list.search} set=${list.setSearch} /></div>
    ${rows.length === 0 ? html`<div class="card"><${Empty} icon="conflict" title=${`No conflicts match “${visible(list.data.search)}”`} /></div>`
      : html`<ul class="card rows conflicts" ...${keptFocus} style=${{ '--machines': Math.max(authors.length, 1) }}>
        <li class="heads"><label class="file">${may(folder).change && html`<input type="checkbox" aria-label="Select this page" checked=${selected.length === rows.length}
          onChange=${e => setTicked(e.target.checked ? rows.map(c => c.path) : [])} />`}File</label>${authors.map(a => html`<bdi key=${a.node} class="cell">${author(a)}</bdi>`)}</li>
        ${rows.map(c => html`<${c.repository ? Repository : c.split && !c.split.to ? Returned : Conflict} key=${c.path} folder=${folder} conflict=${c} authors=${authors} checked=${ticked.includes(c.path)} toggle=${toggle(c)} />`)}</ul>`}
    <${Pages} list=${list} />`
}
