// The dialogs that restore several files, each with a preview.
import { useState } from './vendor/hooks.mjs'
import { post } from './api.js'
import { html, open, useLoad, Button, Field, Form, Note, Path, Pending } from './parts.js'
import { may } from './state.js'
import { count, fromEarlier, sentence, visible } from './words.js'

// Unasked says which machines have not listed their history. Each text begins with a name.
export const Unasked = ({ list }) => list?.length > 0 &&
  html`<${Note}>Some versions may be missing. ${list.map(text => visible(sentence(text).replace(/^./, text[0]))).join(' ')}<//>`

const Group = ({ paths: { count: n, first }, one, many, tone }) => n > 0 && html`<h3 class=${tone}>${count(n, one, many)}</h3>
  <ul class="sheet paths" tabindex="0">${first.map(path => html`<li><${Path} text=${path} /></li>`)}
    ${n > first.length && html`<li class="quiet">and ${(n - first.length).toLocaleString()} more</li>`}</ul>`

const reach = folder => may(folder).change ? 'on all machines' : 'on this machine only'

const filesOf = p => p.created.count + p.replaced.count
const onlyDirectories = p => filesOf(p) + p.missing.count + p.moved.count === 0 && p.directories.count > 0
const amountOf = p => onlyDirectories(p) ? count(p.directories.count, 'directory', 'directories') : filesOf(p) > 0 && count(filesOf(p), 'file')

const Plan = ({ of: p }) => html`<${Group} paths=${p.created} one="deleted file comes back" many="deleted files come back" />
  <${Group} paths=${p.replaced} one="file gets its earlier content" many="files get their earlier content" />
  ${onlyDirectories(p) && html`<${Group} paths=${p.directories} one="empty directory comes back" many="empty directories come back" />`}
  <${Group} paths=${p.moved} one="file was moved, and stays where it is now" many="files were moved, and stay where they are now" />
  <${Group} paths=${p.missing} tone="warn" one="file cannot be restored: no connected machine keeps it" many="files cannot be restored: no connected machine keeps them" />
  ${!amountOf(p) && html`<${Note}>There is nothing to restore.<//>`}<${Unasked} list=${p.unasked} />`

// Previewed offers a call only while it shows the preview for the same fields. Those are undefined while incomplete.
function Previewed({ folder, title, call, fields, close, children }) {
  const [tries, setTries] = useState(0)
  const key = JSON.stringify([fields, tries])
  const loaded = useLoad(async () => fields && { ...await post(folder, call + '/preview', fields), key }, [key])
  const plan = loaded.data?.key === key && loaded.data, amount = plan && amountOf(plan)
  const act = async () => {
    if (!amount) return
    const left = plan.missing.count + plan.moved.count
    const done = await post(folder, call, fields).catch(e => {
      if (e.restore?.restored === filesOf(plan) && e.restore.missing.length === left) return // as the preview has said
      setTries(tries + 1)
      throw e
    })
    close(true)
    return `Restored ${amount}.${left ? ` ${count(left, 'other was', 'others were')} left out.` : ''}${fromEarlier(done)}`
  }
  return html`<${Form} title=${title} submit=${amount && 'Restore ' + amount} act=${act} close=${close}>${children}
    ${fields && html`<div id="plan" class="stack" aria-live="polite">${plan ? html`<${Plan} of=${plan} />` : html`<${Pending} of=${{ error: loaded.error }} />`}</div>`}<//>`
}

// restoreDeleted restores rows of the list of deleted files below a directory. It returns true if it has.
export const restoreDeleted = (folder, path, deleted) => open(Previewed, {
  folder, title: 'Restore deleted files', call: 'v1/history/deleted/restore', fields: { path, deleted },
  children: html`<p class="quiet">They come back ${reach(folder)}. No existing file is changed.</p>`,
})

const hoursAgo = { 'An hour ago': 1, 'A day ago': 24, 'A week ago': 168 }

// local writes a time as a field for local dates and times wants it.
const local = ms => new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19)

function ToTime({ folder, name, close }) {
  const [text, setText] = useState('')
  const at = new Date(text)
  return html`<${Previewed} folder=${folder} title=${`Restore ${visible(name.text) || folder.name} to an earlier time`} call="v1/history/restore"
      fields=${at > 0 ? { path: name, at: at.toISOString() } : undefined} close=${close}>
    <p class="quiet">Files get the content that they had then, ${reach(folder)}. Files that were created later stay. The replaced versions are kept in the history.</p>
    <${Field} label="Date and time" type="datetime-local" step="1" required value=${text} onInput=${e => setText(e.target.value)} />
    <div class="switch">${Object.entries(hoursAgo).map(([label, hours]) => html`
      <button type="button" class="plain" onClick=${() => setText(local(Date.now() - hours * 3600_000))}>${label}</button>`)}</div><//>`
}

export const RestoreToTime = ({ folder, name }) => html`<${Button} icon="undo" act=${() => open(ToTime, { folder, name })}>Restore to a time…<//>`
