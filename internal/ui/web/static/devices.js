// The phones and other SFTP clients that use a folder.
import { useState } from './vendor/hooks.mjs'
import { get, post } from './api.js'
import { html, open, useLoad, useTick, Button, Check, Field, Form, Icon, Note, Pending } from './parts.js'
import { day } from './words.js'
import { useGitignore } from './grant.js'
import { Copyable } from './share.js'

function Login({ made: { hosts: [host, ...others], port, name, password, fingerprint } }) {
  return html`<p>In the app, add an SFTP server with these settings. Accept its key only if it has this fingerprint.</p>
    <${Copyable} id="host" label="Host" text=${host} />${others.length > 0 && html`<p class="quiet">If that cannot be reached, try: ${others.join(', ')}</p>`}
    <${Copyable} id="port" label="Port" text=${port} /><${Copyable} id="user" label="User" text=${name} />
    ${password && html`<${Copyable} id="password" label="Password" text=${password} />`}<${Copyable} id="fingerprint" label="Fingerprint" text=${fingerprint} />
    ${password && html`<${Note}>The password is not shown again.<//>`}`
}

function AddDevice({ folder, close }) {
  const [made, setMade] = useState()
  const gitignore = useGitignore([folder])
  if (made) return html`<${Form} title=${`Added ${made.name}`} close=${close}><${Login} made=${made} /><//>`
  const add = async ({ name, key, read_only }) => {
    await gitignore.apply()
    setMade(await post(folder, 'v1/devices/add', { name: name.trim().toLowerCase(), key: key.trim(), read_only: !!read_only }))
  }
  return html`<${Form} title=${`Add a device to ${folder.name}`} submit=${gitignore.ready && 'Add the device'} act=${add} close=${close}>
    <${Field} label="Name" name="name" required placeholder="phone" hint="The user name in the app. Add one device for each app." />
    <${Field} label="Public key" name="key" rows="2" hint="Optional. With the app's public key, the device has no password." />
    <${Check} label="Read-only" name="read_only" />${gitignore.question}<//>`
}

export function Devices({ folder }) {
  const [changes, setChanges] = useState(0)
  const list = useLoad(() => get(folder, 'v1/devices'), [changes], useTick())
  const changing = act => async () => { await act(); setChanges(n => n + 1) }
  const confirm = name => ({ title: `Remove ${name}?`, text: 'It can no longer log in, and its connections end. It keeps the files that it has.', yes: 'Remove the device', danger: true })
  return html`<div class="bar"><h2>Devices</h2><${Button} icon="plus" act=${changing(() => open(AddDevice, { folder }))}>Add a device<//></div>
    <${Pending} of=${list} />${list.data && html`<ul id="devices" class="card rows">${list.data.map(d => html`<li key=${d.name}>
      <span class="quiet"><${Icon} name="phone" /></span>
      <span class="text"><b>${d.name}</b> <span class="quiet">${[d.read_only && 'Read-only', d.key ? 'With a key' : 'With a password', d.made && `Added ${day(d.made)}`].filter(Boolean).join(' · ')}</span></span>
      <div class="actions fixed"><${Button} class="plain danger" aria-label=${'Remove the device ' + d.name} confirm=${confirm(d.name)}
        act=${changing(() => post(folder, 'v1/devices/remove', { name: d.name }))}>Remove<//></div></li>`)}
      ${list.data.length === 0 && html`<li class="quiet">A phone, or any SFTP app, can use this folder through this machine.</li>`}</ul>`}`
}
