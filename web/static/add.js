// Adding a folder, and joining one that another machine shares.
import { useState } from './vendor/hooks.mjs'
import { get, manage, post } from './api.js'
import { html, open, Field, Form, Icon, Path } from './parts.js'
import { count, host, lines, sentence, size, visible } from './words.js'

const Place = ({ suggested }) => html`<${Field} label="Directory on this machine" name="path" required placeholder="~/Documents" defaultValue=${suggested}
    hint="It is created if it does not exist." />
  <details><summary>Ignore some files from the start</summary>
    <${Field} label="Patterns to ignore on this machine" name="exclude" rows="3" placeholder=${'node_modules/\n*.log'} hint="One per line, as in .gitignore." /></details>`

// useWarning returns the warning about a directory, and a function that is true if the user has yet to see it.
function useWarning() {
  const [shown, show] = useState('')
  const isNew = async path => {
    const { warning } = await get(manage, 'warning', { path: path.trim() })
    show(warning)
    return warning && warning !== shown
  }
  return [shown && html`<p id="warning" class="note warn" role="alert"><${Icon} name="warn" /><span>${sentence(visible(shown))}</span></p>`, isNew]
}

function Add({ close }) {
  const [warning, warns] = useWarning()
  const act = async ({ path, exclude }) => {
    if (await warns(path)) return
    const added = await post(manage, 'add', { path: path.trim(), exclude: lines(exclude) })
    close()
    return `Added ${visible(added.path)}. Share it to sync it with another machine.`
  }
  return html`<${Form} title="Add a folder" submit=${warning ? 'Add the folder anyway' : 'Add the folder'} act=${act} close=${close}>
    <p class="quiet">Nothing leaves this machine until you share the folder.</p><${Place} />${warning}<//>`
}

const Examples = ({ paths, text }) => paths.count > 0 && html`<li><b>${count(paths.count, 'file')}</b> ${text}<br />
  <small><${Path} text=${(paths.examples || []).join(', ') + (paths.count > paths.examples?.length ? ', …' : '')} /></small></li>`

const Preview = ({ joined: { peer, preview: p } }) => html`<div class="stack" role="alert"><h3>This directory is not empty</h3>
  <p>It will be merged with the folder on ${visible(peer)}, which has ${count(p.files, 'file')} (${size(p.bytes)}). Nothing is deleted.</p>
  <ul class="bullets"><${Examples} paths=${p.only_here} text="only on this machine: will be sent." /><${Examples} paths=${p.only_there} text="only there: will be received." />
    <${Examples} paths=${p.differing} text="with different content: both versions are kept, as a conflict." />
    ${p.same > 0 && html`<li><b>${count(p.same, 'file')}</b> the same on both.</li>`}</ul></div>`

// Join asks before it merges two folders that both have files. The approval is void once the user edits a field.
function Join({ title, call, submit, fixed, suggested, close, children }) {
  const [previewed, setPreviewed] = useState()
  const [warning, warns] = useWarning()
  const act = async ({ exclude, ...values }) => {
    if (await warns(values.path)) return
    const trimmed = Object.fromEntries(Object.entries(values).map(([name, value]) => [name, value.trim()]))
    const joined = await post(manage, call, { ...trimmed, ...fixed, exclude: lines(exclude), merge: !!previewed })
    if (joined.preview) return setPreviewed(joined)
    close()
    return `${visible(joined.path)} now syncs with ${visible(joined.peer)}.`
  }
  return html`<div onInput=${() => setPreviewed()}><${Form} title=${title} submit=${previewed ? 'Merge the folders' : warning ? submit + ' anyway' : submit} act=${act} close=${close}>
    ${children}<${Place} suggested=${suggested} />${warning}${previewed && html`<${Preview} joined=${previewed} />`}<//></div>`
}

export const addFolder = () => open(Add)

export const joinFolder = () => open(Join, {
  title: 'Join a folder', call: 'join', submit: 'Join the folder',
  children: html`<p class="quiet">On the machine that has the folder, choose <b>Share</b> to get an address and a code.</p>
    <${Field} label="Address" name="address" required placeholder="desktop.local:7373" /><${Field} label="Code" name="code" required />`,
})

// acceptOffer suggests a directory only if the offer's name, which the other machine chose, is a plain one.
export const acceptOffer = offer => open(Join, {
  title: `Accept ${visible(offer.folder)}`, call: 'accept', submit: 'Accept the folder', fixed: { offer: offer.id },
  suggested: /^[\p{L}\p{N}][\p{L}\p{N} ._-]*$/u.test(offer.folder) ? '~/' + offer.folder : '',
  children: html`<p class="quiet">${host(offer.peer)} will be able to read and change all files in the directory that you choose.</p>`,
})
