// Which machines belong to a folder, and how another one joins.
import { useState } from './vendor/hooks.mjs'
import { html, Do, Section } from './parts.js'
import { post, field } from './api.js'
import { short, when } from './words.js'

// there names the folder on the other machine: in the home directory there, as it is called here.
function there(folder) {
  const name = short(folder)
  return '~/' + (/^[\w@%+=:,.-]+$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`)
}

function Invitation({ folder, made }) {
  const command = `resonate join ${made.addresses[0] || 'HOST:PORT'} ${made.code} -dir ${there(folder)}`
  return html`<div role="status"><p>Enter this on the other machine before ${when(made.until)}. It serves once.</p>
    <code class="code">${command}</code> <${Do} act=${async () => { await navigator.clipboard.writeText(command); return 'copied' }}>Copy<//>
    <p>The code, to read it out: <b class="code">${made.code}</b></p>
    ${made.addresses.length > 1 && html`<p class="quiet">If the machine cannot be reached at ${made.addresses[0]}: ${made.addresses.slice(1).join(', ')}</p>`}</div>`
}

function state(m) {
  if (m.self) return 'this machine'
  return m.in_sync ? 'in sync' : m.state || 'not reached yet'
}

function Cluster({ folder }) {
  const [made, setMade] = useState(null)
  const invite = async () => setMade(await post(folder, 'invite', field('ttl', '10m')))
  return html`<article class="card"><h3>${folder.status.folder.path}</h3>
    <table><thead class="unseen"><tr><th>Machine</th><th>State</th><th>Remove</th></tr></thead><tbody>${folder.members.filter(m => m.state !== 'forgotten').map(m => html`<tr key=${m.id}>
      <th scope="row">${m.name || m.short}</th><td>${state(m)}</td>
      <td>${!m.self && html`<${Do} aria-label=${'Forget ' + (m.name || m.short)} act=${() => post(folder, 'members/forget', field('node', m.id))}
        question=${`All others will refuse ${m.name || m.short} for good. Its files stay. Forget it?`}>Forget<//>`}</td></tr>`)}</tbody></table>
    <p><${Do} act=${invite}>Invite a machine<//></p>${made && html`<${Invitation} folder=${folder} made=${made} />`}</article>`
}

export const Members = ({ id, title, folders }) => html`<${Section} id=${id} title=${title}>
  <div class="cards">${folders.map(f => html`<${Cluster} key=${f.key} folder=${f} />`)}</div><//>`
