// A folder's encrypted store: its state, and creating, joining, checking and removing it.
import { useState } from './vendor/hooks.mjs'
import { post } from './api.js'
import { html, open, Button, Empty, Field, Form, Icon, Note, Path, Pill } from './parts.js'
import { limit, may } from './state.js'
import { count, sentence, size, visible, when } from './words.js'
import { useGitignore } from './grant.js'
import { Preview } from './preview.js'

// StoreFields ask where a store is. They have no initial secret, and the browser does not remember them.
export function StoreFields({ address = '', phrase }) {
  const [text, setText] = useState(address)
  return html`<${Field} label="Address" name="address" required value=${text} onInput=${e => setText(e.target.value)}
      hint="s3://HOST/BUCKET/PREFIX, sftp://USER@HOST/PATH, or a directory, such as /media/usb or ~/backup." />
    ${/^s3(\+http)?:/.test(text) && html`<${Field} label="Access key" name="access-key" required /><${Field} label="Secret key" name="secret-key" type="password" required />`}
    ${phrase && html`<${Field} label="Recovery phrase" name="phrase" required=${!address}
      hint=${address ? 'It is needed only if the store has lost its key.' : 'It was shown when the store was created.'} />`}`
}

// letters reduces a phrase to what counts in it.
const letters = phrase => phrase.toUpperCase().replace(/[^0-9A-Z]/g, '').replaceAll('O', '0').replace(/[IL]/g, '1')

function Create({ folder, close }) {
  const [made, setMade] = useState() // the fields of the request, with the phrase
  const [asking, setAsking] = useState(false)
  const gitignore = useGitignore([folder])
  const prepare = async fields => {
    await gitignore.apply()
    setMade({ ...fields, ...await post(folder, 'v1/store/prepare', fields) })
  }
  const create = async ({ typed }) => {
    if (letters(typed) !== letters(made.phrase)) throw new Error('that is not the recovery phrase: compare each group with your copy')
    await post(folder, 'v1/store/create', made)
    close()
    return `Created the store. ${folder.name} is being uploaded.`
  }
  if (!made) return html`<${Form} key="where" title="Create a store" submit=${gitignore.ready && 'Continue'} act=${prepare} close=${close}>
    <p class="quiet">Files are encrypted on this machine. The provider cannot read a name or a byte.</p><${StoreFields} />${gitignore.question}<//>`
  if (!asking) return html`<${Form} key="show" title="Write down the recovery phrase" submit="I have written it down" act=${() => setAsking(true)} close=${close}>
    <div class="copy"><code id="phrase">${made.phrase}</code></div>
    <${Note}>It is not stored, and cannot be shown later. Another machine needs it to join. Whoever has it, and access to the store, can read and change all files.<//><//>`
  return html`<${Form} key="ask" title="Enter the recovery phrase" submit="Create the store" act=${create} close=${close}>
    <${Field} label="Recovery phrase, from your copy" name="typed" required />
    <div class="actions"><${Button} class="plain" act=${() => setAsking(false)}>Show it again<//></div><//>`
}

function Join({ folder, title, close }) {
  const [preview, setPreview] = useState()
  const address = folder.status.store?.address
  const gitignore = useGitignore([folder])
  const act = async fields => {
    await gitignore.apply()
    const joined = await post(folder, 'v1/store/join', { ...fields, merge: !!preview })
    if (joined.preview) return setPreview({ peer: 'the store', ...joined })
    close()
    const moved = address && address !== fields.address ? ' If the store was copied or moved, change the address on each other machine too.' : ''
    return `${folder.name} now syncs with the store.${moved}`
  }
  return html`<div onInput=${() => setPreview()}><${Form} title=${title} submit=${preview ? 'Merge the folders' : gitignore.ready && 'Join the store'} act=${act} close=${close}>
    <${StoreFields} address=${address} phrase />${gitignore.question}${preview && html`<${Preview} joined=${preview} />`}<//></div>`
}

async function check(folder) {
  const { files, bytes, problems } = await post(folder, 'v1/store/check')
  if (problems.length > 0) throw new Error(visible(problems.map(p => [p.cause, p.remedy].filter(Boolean).join('; ')).join('. ')))
  return `The store is intact: ${count(files, 'file')}, ${size(bytes)}.`
}

const removal = {
  title: 'Remove the store?', yes: 'Remove the store', danger: true,
  text: 'No machine will use this store again. No files are deleted, and its objects stay until you delete them.',
}
const resumption = {
  title: 'Keep using the store?', yes: 'Keep using it', danger: true,
  text: 'A removed machine that still has the keys can read all that is uploaded. Go on only if it was retired, not lost.',
}

const Head = ({ head }) => html`<li><span class="quiet"><${Icon} name="machine" /></span>
  <span class="text"><b><bdi>${visible(head.name || head.node)}</bdi></b> <span class="quiet">Last written ${when(head.time)}</span></span>
  ${head.self && html`<span class="pill busy">This machine</span>`}</li>`

export function Store({ folder }) {
  const store = folder.status.store, verdict = folder.verdict.store ?? { level: 'busy', label: 'Loading…' } // it arrives a moment later
  const join = (title, kind) => html`<${Button} class=${kind} act=${() => open(Join, { folder, title })}>${title}<//>`
  const call = name => async () => { await post(folder, 'v1/store/' + name) }
  if (!may(folder).store) return html`<div class="card"><${Empty} icon="store" title="This machine cannot use a store"><p>${limit(folder)}</p><//></div>`
  if (!store?.joined) return html`<div class="card"><${Empty} icon="store" title=${store ? 'Other machines use a store for this folder' : 'This folder has no store'}>
    <p>An encrypted store lets machines sync that are never on together. It is an S3 bucket, an SFTP account or a disk.</p>
    <div class="actions">${!store && html`<${Button} class="primary" act=${() => open(Create, { folder })}>Create a store<//>`}${join('Join a store', store && 'primary')}</div><//></div>`
  const facts = [store.waiting.files > 0 && `${count(store.waiting.files, 'file')} (${size(store.waiting.bytes)}) to upload`,
    store.read && size(store.bytes),
    store.history?.versions > 0 && `history: ${count(store.history.versions, 'version')} (${size(store.history.bytes)})`,
    store.read && `last read ${when(store.read)}`].filter(Boolean).join(' · ')
  return html`<ul id="store" class="card rows"><li><span class=${verdict.level}><${Icon} name="store" /></span>
      <span class="text"><b><${Path} text=${store.address || ''} /></b> <span class="quiet">${facts}</span>
        ${store.history?.warning && html`<br /><small>${sentence(visible(store.history.warning))}</small>`}
        ${verdict.detail && store.problems.length === 0 && html`<br /><small>${sentence(visible(verdict.detail))}</small>`}</span><${Pill} verdict=${verdict} /></li>
      ${store.heads.map(h => html`<${Head} key=${h.node} head=${h} />`)}</ul>
    <div class="actions">${store.stopped ? html`<${Button} key="resume" confirm=${resumption} act=${call('resume')}>Resume…<//>`
      : html`<${Button} key="sync" icon="sync" act=${call('sync')}>Sync now<//>`}
      <${Button} act=${() => check(folder)}>Check<//>${join('Change the address or keys')}
      <${Button} class="danger" confirm=${removal} act=${call('remove')}>Remove the store…<//></div>`
}
