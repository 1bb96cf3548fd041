// Shows a file, or an earlier version of it with its differences from the current one.
import { useEffect, useMemo, useState } from './vendor/hooks.mjs'
import { getBytes, post, Name } from './api.js'
import { html, useLoad, Form, Note, Path, Pending } from './parts.js'
import { sentence, size, visible, when } from './words.js'

// restore restores a path to a time, or else undoes its last change. It returns the notice to show.
export async function restore(folder, path, at) {
  const done = await post(folder, 'v1/history/restore', { path, at })
  return `Restored ${visible(path.text) || folder.name}. ${sentence(done.note)}`
}

// Image types that cannot contain scripts.
const images = { png: 'png', jpg: 'jpeg', jpeg: 'jpeg', gif: 'gif', webp: 'webp', avif: 'avif' }
const maxShown = 200_000 // bytes of text

function decode(bytes) {
  const encoding = { '255,254': 'utf-16le', '254,255': 'utf-16be' }[bytes.slice(0, 2).join()]
  return encoding || !bytes.includes(0) ? new TextDecoder(encoding).decode(bytes.slice(0, maxShown)) : null
}

const Cut = ({ bytes }) => bytes.length > maxShown && html`<${Note}>Only the first ${size(maxShown)} are shown.<//>`

function Content({ bytes, name }) {
  const image = images[name.base.toLowerCase().replace(/.*\./s, '')]
  const url = useMemo(() => URL.createObjectURL(new Blob([bytes], { type: image ? 'image/' + image : 'application/octet-stream' })), [bytes])
  useEffect(() => () => URL.revokeObjectURL(url), [url])
  const text = decode(bytes)
  return html`${image ? html`<img class="picture" src=${url} alt=${name.base} />`
    : text === null ? html`<${Note}>This is not a text file.<//>` : html`<pre class="sheet" tabindex="0">${text}</pre><${Cut} bytes=${bytes} />`}
    <p><a href=${url} download=${name.base}>Download a copy</a></p>`
}

function Diff({ bytes }) {
  if (bytes.length === 0) return html`<${Note}>This version has the same content as the current file.<//>`
  const kinds = { '+': 'added', '-': 'removed', '@': 'quiet' }
  return html`<p class="quiet">Restoring adds the lines marked + and removes those marked −.</p>
    <pre class="sheet diff" tabindex="0">${decode(bytes).split('\n').slice(2, -1).map(line => html`<span class=${kinds[line[0]]}>${line}</span>`)}</pre><${Cut} bytes=${bytes} />`
}

function Loaded({ folder, call, fields }) {
  const bytes = useLoad(() => getBytes(folder, call, fields), [])
  return bytes.data ? html`<${call === 'diff' ? Diff : Content} bytes=${bytes.data} name=${fields.path} />` : html`<${Pending} of=${bytes} />`
}

// Viewer is a dialog. file is an entry of the tree, or a version from the history, which has a time.
export function Viewer({ folder, file, close }) {
  const [call, setCall] = useState('content')
  const path = Name.of(file)
  const act = async () => { const done = await restore(folder, path, file.time); close(); return done }
  return html`<div class="large"><${Form} title=${html`<${Path} text=${file.path} />`} submit=${file.time && 'Restore this version'} act=${act} close=${close}>
    <div class="bar"><p class="quiet">${size(file.size)} · modified ${when(file.mtime)}${file.peer && ` · kept on ${visible(file.peer)}`}</p>
      ${file.time && html`<div class="switch">${[['content', 'Content'], ['diff', 'Differences']].map(([id, title]) => html`
        <button type="button" aria-pressed=${call === id} onClick=${() => setCall(id)}>${title}</button>`)}</div>`}</div>
    <${Loaded} key=${call} folder=${folder} call=${call} fields=${{ path, at: file.time, peer: file.peer }} /><//></div>`
}
