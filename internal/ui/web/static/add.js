// Adding a folder, and joining one that another machine shares.
import { useEffect, useRef, useState } from './vendor/hooks.mjs'
import { get, manage, post } from './api.js'
import { html, open, reveal, Button, Check, Field, Form, Icon, Path, Pill } from './parts.js'
import { count, lines, sentence, size, visible } from './words.js'
import { Preview } from './preview.js'
import { StoreFields } from './store.js'
import { below, Chooser } from './chooser.js'
import { useValues, Direction, HistoryLimits, Storage, Text } from './fields.js'

// What a new folder has unless the user changes it. Only changes are sent.
const defaults = { mode: 'both', 'history-age': '30d', 'history-size': '10GiB', 'cache-size': '10GiB', mount: '', lazy: 'false', exclude: '' }

const useNewFolder = (path = '') => useValues({ ...defaults, path })

const fieldsOf = ({ values, changed }) => ({ ...changed, path: values.path.trim(), exclude: lines(values.exclude) })

const Place = ({ joining, ...of }) => html`<${Chooser} label="Directory on this machine"
  hint=${`It is created if it does not exist${joining ? ', as private as on the other machines, or else for you alone' : ''}.`} value=${of.values.path} set=${path => of.set({ path })} />`

// Options are the settings of a new folder. With joining, its files come from another machine. A guest has no direction.
const Options = ({ joining, guest, ...of }) => html`${!guest && html`<${Direction} ...${of} />`}<details><summary>More options</summary><div class="stack">
  ${joining && html`<${Check} label="Choose the directories first" hint="No directory is downloaded until you tick it, under Settings, Directories."
    onChange=${e => of.set({ select: e.target.checked ? 'none' : undefined })} /><${Storage} ...${of} />`}<${HistoryLimits} ...${of} />
  <${Text} of=${of} name="exclude" label="Patterns to ignore on this machine" rows="2" placeholder=${'node_modules/\n*.log'} hint="One per line, as in .gitignore." /></div></details>`

// useWarning returns the warning about a directory, and a function that is true if the user has yet to see it.
function useWarning() {
  const [shown, show] = useState('')
  const isNew = async path => {
    const { warning } = await get(manage, 'warning', { path: path.trim() })
    show(warning)
    return warning && warning !== shown
  }
  return [shown && html`<p ref=${reveal} id="warning" class="note warn" role="alert"><${Icon} name="warn" /><span>${sentence(visible(shown))}</span></p>`, isNew]
}

function Add({ close }) {
  const [warning, warns] = useWarning()
  const folder = useNewFolder()
  const act = async () => {
    if (await warns(folder.values.path)) return
    const added = await post(manage, 'add', fieldsOf(folder))
    close()
    return `Added ${visible(added.path)}. Share it to sync it with another machine.`
  }
  return html`<${Form} title="Add a folder" submit=${warning ? 'Add the folder anyway' : 'Add the folder'} act=${act} close=${close}>
    <p class="quiet">Nothing leaves this machine until you share the folder.</p><${Place} ...${folder} /><${Options} ...${folder} />${warning}<//>`
}

const asGuest = 'This machine is a guest: it gets the files, and changes made here are not sent.'

// Join asks before it merges two folders that both have files. The approval is void once the user edits a field.
function Join({ title, call, submit, fixed, suggested, guest, Source, close, children }) {
  const [preview, setPreview] = useState()
  const [warning, warns] = useWarning()
  const folder = useNewFolder(suggested)
  const previewed = preview?.of === folder.changed && preview.joined
  const act = async ({ address, code, phrase, 'access-key': access, 'secret-key': secret }) => {
    if (await warns(folder.values.path)) return
    const joined = await post(manage, call, { address, code, phrase, 'access-key': access, 'secret-key': secret, ...fixed, ...fieldsOf(folder), merge: !!previewed })
    if (joined.preview) return setPreview({ joined, of: folder.changed })
    close()
    const tooLarge = joined.missing ? ` Not all of it fits: ${size(joined.missing)} are missing. Choose directories in its settings.` : ''
    return `${visible(joined.path)} now syncs with ${visible(joined.peer)}.${joined.read_only ? ' ' + asGuest : ''}${tooLarge}${joined.note ? ' ' + sentence(joined.note) : ''}`
  }
  return html`<div onInput=${() => setPreview()}><${Form} title=${title} submit=${previewed ? 'Merge the folders' : warning ? submit + ' anyway' : submit} act=${act} close=${close}>
    ${children}${Source && html`<${Source} ...${folder} />`}<${Place} joining ...${folder} /><${Options} joining guest=${guest} ...${folder} />${warning}${previewed && html`<${Preview} joined=${previewed} />`}<//></div>`
}

export const addFolder = () => open(Add)

const joinStore = () => open(Join, {
  title: 'Join a store', call: 'join-store', submit: 'Join the store',
  children: html`<p class="quiet">The folder's files come from an encrypted store. No other machine has to be on.</p><${StoreFields} phrase />`,
})

// Invitation asks for an address and a code. A join command in either field fills in both, and an empty directory.
function Invitation(folder) {
  const fields = useValues({ address: '', code: '' })
  const latest = useRef()
  latest.current = folder
  const split = async text => {
    const { address, code, path } = await post(manage, 'pasted', { address: text }).catch(() => ({})) // joining reports it
    if (code) fields.set({ address, code })
    if (path && !latest.current.values.path) folder.set({ path })
  }
  const field = name => ({
    name, required: true, value: fields.values[name], onInput: e => fields.set({ [name]: e.target.value }),
    onPaste: e => split(e.clipboardData.getData('text')), onChange: e => split(e.target.value),
  })
  return html`<p class="quiet">On the machine that has the folder, choose <b>Share</b> to get an address and a code. You can also paste a whole <code>resonate join</code> line.</p>
    <${Field} label="Address" placeholder="desktop.local:7373" ...${field('address')} /><${Field} label="Code" ...${field('code')} />
    <div class="actions"><${Button} class="plain" icon="store" act=${joinStore}>Join a store instead<//></div>`
}

export const joinFolder = () => open(Join, { title: 'Join a folder', call: 'join', submit: 'Join the folder', Source: Invitation })

// The other machine chose the name of an offer, so only a plain one is suggested for the directory.
const isPlain = name => /^[\p{L}\p{N}][\p{L}\p{N}\p{M} ._()&+,'-]*$/u.test(name)

export const peerOf = offer => visible(offer.machine || offer.peer)

export const acceptOffer = offer => open(Join, {
  title: `Accept ${visible(offer.folder)}`, call: 'accept', submit: 'Accept the folder', fixed: { offer: offer.id }, guest: offer.read_only,
  suggested: isPlain(offer.folder) ? '~/' + offer.folder : '',
  children: html`<p class="quiet">${offer.read_only ? `${peerOf(offer)} shares it read-only. ${asGuest}`
    : `${peerOf(offer)} will be able to read and change all files in the directory that you choose.`}</p>`,
})

const accepting = { level: 'busy', label: 'Accepting…' }, accepted = { level: 'good', label: 'Accepted' }
const skipped = { level: 'warn', label: 'Skipped', detail: 'The directory is not empty. Accept this folder by itself.' }

// acceptBelow accepts an offer in a directory with its name, and returns the verdict. It never merges.
async function acceptBelow(offer, fields) {
  try {
    const joined = await post(manage, 'accept-below', { ...fields, offer: offer.id })
    return joined.preview ? skipped : accepted
  } catch (e) {
    return { level: 'bad', label: 'Failed', detail: sentence(e.message) }
  }
}

function AcceptAll({ offers, close }) {
  const folder = useNewFolder('~')
  const [verdicts, setVerdicts] = useState({})
  const shown = useRef(true)
  useEffect(() => () => { shown.current = false }, [])
  const act = async () => {
    let left = 0
    for (const offer of offers.filter(o => verdicts[o.id] !== accepted)) {
      if (!shown.current) return // Cancel stops after the current folder
      const note = verdict => setVerdicts(all => ({ ...all, [offer.id]: verdict }))
      note(accepting)
      const verdict = await acceptBelow(offer, fieldsOf(folder))
      note(verdict)
      if (verdict !== accepted) left++
    }
    if (left > 0) throw new Error(`${count(left, 'folder was', 'folders were')} not accepted: see the list`)
    close()
    return `Accepted ${count(offers.length, 'folder')} from ${peerOf(offers[0])}.`
  }
  return html`<${Form} title=${`Accept ${offers.length} folders from ${peerOf(offers[0])}`} submit="Accept the folders" act=${act} close=${close}>
    <${Chooser} label="Put them in" hint="Each folder gets a directory with its name there." value=${folder.values.path} set=${path => folder.set({ path })} />
    <ul class="card rows scrolling" tabindex="0">${offers.map(({ id, folder: name }) => html`<li key=${id}><span class="text"><${Path} text=${below(folder.values.path, name)} />
      ${verdicts[id]?.detail && html`<br /><small>${visible(verdicts[id].detail)}</small>`}</span>${verdicts[id] && html`<${Pill} verdict=${verdicts[id]} />`}</li>`)}</ul>
    <${Options} joining guest=${offers.every(o => o.read_only)} ...${folder} /><//>`
}

export const acceptAll = offers => open(AcceptAll, { offers })
