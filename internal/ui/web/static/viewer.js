// Shows a file, or an earlier version of it with its differences from the current one.
import { useEffect, useMemo, useState } from './vendor/hooks.mjs'
import { download, getBytes, post, Name } from './api.js'
import { html, useLoad, Button, Form, Note, Path, Pending } from './parts.js'
import { fromEarlier, sentence, size, visible, when } from './words.js'

// restore restores a path to a time, or else undoes its last change. It returns the notice to show.
export async function restore(folder, path, at) {
  const done = await post(folder, 'v1/history/restore', { path, at })
  return `Restored ${visible(path.text) || folder.name}.${fromEarlier(done)} ${sentence(done.note)}`
}

// Download is a button for a file or a version. With what, it has only its icon.
export const Download = ({ folder, file, what, label }) => html`<${Button} class=${what && 'plain'} icon="download" title=${what && 'Download'}
  aria-label=${what ? 'Download ' + what : label} act=${() => download(folder, file)}>${!what && 'Download'}<//>`

const images = new Map(Object.entries({ png: 'png', jpg: 'jpeg', jpeg: 'jpeg', gif: 'gif', webp: 'webp', avif: 'avif', bmp: 'bmp', ico: 'x-icon', svg: 'svg+xml' }))
const maxShown = 200_000 // bytes of text
const maxImage = 32 << 20 // bytes, as control.MaxVersionRead

const imageType = file => file.size <= maxImage && images.get(file.path.toLowerCase().replace(/.*\./s, ''))

export const isPicture = file => file.kind === 'file' && !!imageType(file)

function decode(bytes) {
  const encoding = { '255,254': 'utf-16le', '254,255': 'utf-16be' }[bytes.slice(0, 2).join()]
  const isPDF = new TextDecoder().decode(bytes.slice(0, 5)) === '%PDF-' // it need not have a NUL
  return encoding || !bytes.includes(0) && !isPDF ? new TextDecoder(encoding).decode(bytes.slice(0, maxShown)) : null
}

const Cut = ({ bytes }) => bytes.length > maxShown && html`<${Note}>Only the first ${size(maxShown)} are shown.<//>`

// addressOf returns the URL of a picture. An SVG may have scripts, which an img does not run, but a tab does if the user
// opens the picture there. A blob has the page's origin, so an SVG gets a data URL, which has none.
function addressOf(bytes, type) {
  if (type !== 'svg+xml') return URL.createObjectURL(new Blob([bytes], { type: 'image/' + type }))
  return 'data:image/svg+xml;base64,' + btoa(Array.from(bytes, b => String.fromCharCode(b)).join(''))
}

function Picture({ bytes, file }) {
  const url = useMemo(() => addressOf(bytes, imageType(file)), [bytes])
  const [broken, setBroken] = useState(false)
  useEffect(() => () => URL.revokeObjectURL(url), [url])
  return broken ? html`<${Text} bytes=${bytes} />` : html`<img class="picture" src=${url} alt=${file.path} onError=${() => setBroken(true)} />`
}

function Text({ bytes }) {
  const text = decode(bytes)
  return text === null ? html`<${Note}>The page cannot show this file. Download it to open it.<//>` : html`<pre class="sheet" tabindex="0">${text}</pre><${Cut} bytes=${bytes} />`
}

function Diff({ bytes }) {
  if (bytes.length === 0) return html`<${Note}>This version has the same content as the current file.<//>`
  const kinds = { '+': 'added', '-': 'removed', '@': 'quiet' }
  return html`<p class="quiet">Restoring adds the lines marked + and removes those marked −.</p>
    <pre class="sheet diff" tabindex="0">${decode(bytes).split('\n').slice(2, -1).map(line => html`<span class=${kinds[line[0]]}>${line}</span>`)}</pre><${Cut} bytes=${bytes} />`
}

// Loaded shows the content of a file, or its differences.
export function Loaded({ folder, call, file }) {
  const View = call === 'diff' ? Diff : imageType(file) ? Picture : Text
  const bytes = useLoad(() => getBytes(folder, call, { path: Name.of(file), at: file.time, peer: file.peer, first: View === Text ? maxShown + 1 : undefined }), [])
  return bytes.data ? html`<${View} bytes=${bytes.data} file=${file} />` : html`<${Pending} of=${bytes} />`
}

// Viewer is a dialog. file is an entry of the tree, or a version from the history, which has a time.
export function Viewer({ folder, file, close }) {
  const [call, setCall] = useState('content')
  const path = Name.of(file)
  const act = async () => { const done = await restore(folder, path, file.time); close(); return done }
  return html`<div class="large"><${Form} title=${html`<${Path} text=${file.path} />`} submit=${file.time && 'Restore this version'} act=${act} close=${close}>
    <div class="bar"><p class="quiet">${size(file.size)} · modified ${when(file.mtime)}${file.peer && ` · kept on ${visible(file.peer)}`}</p>
      <div class="actions">${file.time && html`<div class="switch">${[['content', 'Content'], ['diff', 'Differences']].map(([id, title]) => html`
        <button type="button" aria-pressed=${call === id} onClick=${() => setCall(id)}>${title}</button>`)}</div>`}<${Download} folder=${folder} file=${file} /></div></div>
    <${Loaded} key=${call} folder=${folder} call=${call} file=${file} /><//></div>`
}
