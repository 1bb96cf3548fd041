// Shows the versions of a conflict side by side. Texts can be merged there.
import { useState } from './vendor/hooks.mjs'
import { get, link, Name } from './api.js'
import { html, useLoad, Form, Note, Path, Pending } from './parts.js'
import { side, size, whose } from './words.js'
import { Editor } from './merge.js'
import { isPicture, Download, Loaded } from './viewer.js'

// fileOf returns a version as a file of the folder. With its time, it would be looked for in the history.
const fileOf = ({ time, ...file }) => file

function Version({ folder, version: v, close }) {
  const file = fileOf(v)
  return html`<figure><figcaption><h3>${side(v)}</h3>
      <div class="bar"><small><${Path} text=${Name.of(v).base} />${v.kind === 'file' && ' · ' + size(v.size)}</small>
        ${v.kind === 'file' && html`<${Download} folder=${folder} file=${file} what=${`the version from ${whose(v)}`} />`}</div></figcaption>
    <div>${v.kind === 'file' ? html`<${Loaded} folder=${folder} call="content" file=${file} />`
      : v.kind === 'directory' ? html`<${Note}>A directory. <a href=${link(folder, 'files', Name.of(v))} onClick=${() => close()}>Show its files</a><//>`
      : html`<${Note}>A link to <${Path} text=${v.target || ''} />.<//>`}</div></figure>`
}

// Compare is a dialog for versions, from left to right. With copy, it merges that with the other one, if both are texts.
export function Compare({ folder, path, versions, copy, close }) {
  const [asText, setAsText] = useState(!versions.some(isPicture))
  const sides = useLoad(async () => copy ? get(folder, 'merge', { path: Name.of(copy) }) : {}, [])
  const mergeable = sides.data?.parts, waiting = asText && !sides.data && !sides.error
  const downloads = html`<div class="sides">${versions.map(v => html`<div key=${v.path}><${Download} folder=${folder} file=${fileOf(v)} label=${`Download the version from ${whose(v)}`} /></div>`)}</div>`
  return html`<div class="large">${mergeable && asText
    ? html`<${Editor} folder=${folder} sides=${sides.data} order=${versions[0] === copy ? ['theirs', 'mine'] : ['mine', 'theirs']} close=${close}>${downloads}<//>`
    : html`<${Form} title=${html`Compare <${Path} text=${path} />`} close=${close}>${!sides.data && html`<${Pending} of=${sides} />`}
      ${!waiting && html`<div class="sides versions">${versions.map(v => html`<${Version} key=${v.path} folder=${folder} version=${v} close=${close} />`)}</div>`}
      ${mergeable && html`<div class="actions"><button type="button" onClick=${() => setAsText(true)}>Merge their text</button></div>`}<//>`}</div>`
}
