// Which directories of a folder this machine keeps: a tree of ticks.
import { useState } from './vendor/hooks.mjs'
import { get, post, Name } from './api.js'
import { ask, html, notify, useLoad, useTick, Empty, Icon, Note, Path, Pending } from './parts.js'
import { count, sentence, size, visible } from './words.js'

const pageSize = 200

const question = what => ({
  title: `Remove ${what} from this machine?`, yes: 'Free the space',
  text: 'The files stay on the other machines. They are removed here only once another machine has them. Tick the box to download them again.',
})

// Tick selects or unselects a directory with all that is in it. It shows the daemon's state, not the click.
function Tick({ folder, name, state, what, changed, children }) {
  const toggle = async event => {
    event.preventDefault()
    if (state === 'selected' && !await ask(question(what))) return
    await post(folder, 'v1/selection/change', { [state === 'selected' ? 'remove' : 'add']: name }).catch(e => notify(sentence(e.message), true))
    changed()
  }
  return html`<label class="file text"><input type="checkbox" checked=${state === 'selected'} indeterminate=${state === 'partly'} onClick=${toggle} />${children}</label>`
}

const useSelection = ({ folder, changes, tick }, name) => useLoad(() => get(folder, 'v1/selection', { path: name }), [changes], tick)

function Directory({ dir, remaining, depth, ...tree }) {
  const [open, setOpen] = useState(false)
  const name = Name.of(dir), left = remaining?.find(r => r.path === dir.path)
  return html`<li style=${{ '--depth': depth }}>
      ${dir.has_dirs ? html`<button class="plain" aria-label=${'Directories in ' + dir.path} aria-expanded=${open} onClick=${() => setOpen(!open)}><${Icon} name=${open ? 'down' : 'right'} /></button>`
        : html`<span class="spacer" />`}
      <${Tick} ...${tree} name=${name} state=${dir.state} what=${visible(dir.path)}><span><${Path} text=${name.base} />
        ${left && html` <small class=${left.busy ? 'busy' : 'warn'}>${left.busy ? 'Freeing the space…' : 'Still on this disk: ' + visible(left.cause)}</small>`}</span><//>
      <span class="size"><span class="wide">${count(dir.files, 'file')} · </span>${size(dir.bytes)}</span></li>
    ${open && html`<${Below} ...${tree} name=${name} depth=${depth + 1} />`}`
}

function List({ selection: { dirs, remaining }, ...rest }) {
  const [most, setMost] = useState(pageSize)
  return html`${dirs.slice(0, most).map(dir => html`<${Directory} key=${dir.path} ...${rest} dir=${dir} remaining=${remaining} />`)}
    ${dirs.length > most && html`<li><button class="plain" onClick=${() => setMost(most + pageSize)}>Show more of ${count(dirs.length, 'directory', 'directories')}</button></li>`}`
}

function Below({ name, ...tree }) {
  const selection = useSelection(tree, name)
  return selection.data ? html`<${List} ...${tree} selection=${selection.data} />` : selection.error && html`<li><${Pending} of=${selection} /></li>`
}

export function Directories({ folder }) {
  const [changes, setChanges] = useState(0)
  const tree = { folder, changes, tick: useTick(), changed: () => setChanges(n => n + 1) }
  const selection = useSelection(tree, new Name())
  if (!selection.data) return html`<${Pending} of=${selection} />`
  const { all, dirs } = selection.data
  const state = dirs.every(d => d.state === (all ? 'selected' : 'unselected')) ? (all ? 'selected' : 'unselected') : 'partly'
  return html`<p class="quiet">This machine keeps the ticked directories, and the files at the top. Unticking frees the space here, and deletes nothing elsewhere.</p>
    <ul class="card compact tree"><li><${Tick} ...${tree} name=${new Name()} state=${state} what="all directories"><b>All directories</b><//></li>
      <${List} ...${tree} selection=${selection.data} depth=${0} />
      ${dirs.length === 0 && html`<${Empty} icon="folder" title="This folder has no directories" />`}</ul>
    <${Note}>Directories that other machines add at the top are ${all ? 'downloaded' : 'left out until you tick them'}.<//>`
}
