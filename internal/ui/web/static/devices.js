// The phones and other SFTP clients that use a folder.
import { useState } from './vendor/hooks.mjs'
import { get, post } from './api.js'
import { html, open, useLoad, useTick, Button, Check, Choice, Field, Form, Icon, Note, Pending } from './parts.js'
import { limit, may } from './state.js'
import { day, visible } from './words.js'
import { useGitignore } from './grant.js'
import { Copyable } from './share.js'

function Login({ made: { hosts: [host, ...others], port, public: outside, name, password, fingerprint } }) {
  return html`<p>In the app, add an SFTP server with these settings. Accept its key only if it has this fingerprint.</p>
    <${Copyable} id="host" label="Host" text=${host} />${others.length > 0 && html`<p class="quiet">If that cannot be reached, try: ${others.join(', ')}</p>`}
    <${Copyable} id="port" label="Port" text=${port} /><${Copyable} id="user" label="User" text=${name} />
    ${password && html`<${Copyable} id="password" label="Password" text=${password} />`}<${Copyable} id="fingerprint" label="Fingerprint" text=${fingerprint} />
    ${outside?.addresses && html`<p class="quiet">Away from home, use the host and port ${outside.addresses.join(' or ')}.</p>`}
    ${password && html`<${Note}>The password is not shown again.<//>`}`
}

const lifetimes = { '': 'Until it is removed', '24h': 'For a day', '168h': 'For a week', '720h': 'For 30 days' }

const describe = d => d.problem ?? [d.dir && `Only ${visible(d.dir)}`, d.read_only && 'Read-only', !d.ended && (d.key ? 'With a key' : 'With a password'),
  d.made && `Added ${day(d.made)}`, d.expires && `${d.ended ? 'Ended' : 'Ends'} ${day(d.expires)}`].filter(Boolean).join(' · ')

function AddDevice({ folder, close }) {
  const [made, setMade] = useState(), [ttl, setTTL] = useState('')
  const gitignore = useGitignore([folder])
  if (made) return html`<${Form} title=${`Added ${made.name}`} close=${close}><${Login} made=${made} /><//>`
  const add = async ({ name, dir, key, read_only }) => {
    await gitignore.apply()
    setMade(await post(folder, dir || ttl ? 'v1/devices/add/limited' : 'v1/devices/add',
      { name: name.trim().toLowerCase(), key: key.trim(), read_only: !!read_only, dir: dir.replace(/^\/(?=[^/])|(?<=[^/])\/$/g, ''), ttl }))
  }
  return html`<${Form} title=${`Add a device to ${folder.name}`} submit=${gitignore.ready && 'Add the device'} act=${add} close=${close}>
    <${Field} label="Name" name="name" required placeholder="phone" hint="The user name in the app. Add one device for each app." />
    <${Field} label="Only this directory" name="dir" hint="Optional. A path in the folder, such as Photos/Camera. The login ends if that directory is renamed or removed." />
    <${Choice} label="Valid" options=${lifetimes} value=${ttl} set=${setTTL} />
    <${Field} label="Public key" name="key" rows="2" hint="Optional. With the app's public key, the device has no password." />
    ${may(folder).change ? html`<${Check} label="Read-only" name="read_only" />`
      : html`<${Note}>${limit(folder)} So the device is read-only. If that changes, add the device again.<//>`}${gitignore.question}<//>`
}

export function Devices({ folder }) {
  const [changes, setChanges] = useState(0)
  const list = useLoad(() => get(folder, 'v1/devices'), [changes], useTick())
  const changing = act => async () => { await act(); setChanges(n => n + 1) }
  const confirm = name => ({ title: `Remove ${name}?`, text: 'It can no longer log in, and its connections end. It keeps the files that it has.', yes: 'Remove the device', danger: true })
  return html`<div class="bar"><h2>Devices</h2>
      ${may(folder).add_device && html`<${Button} icon="plus" act=${changing(() => open(AddDevice, { folder }))}>Add a device<//>`}</div>
    <${Pending} of=${list} />${list.data && html`<ul id="devices" class="card rows">${list.data.map(d => html`<li key=${d.name}>
      <span class="quiet"><${Icon} name="phone" /></span>
      <span class="text"><b>${d.name}</b> <span class="quiet">${describe(d)}</span></span>
      <div class="actions fixed"><${Button} class="plain danger" aria-label=${'Remove the device ' + d.name} confirm=${confirm(d.name)}
        act=${changing(() => post(folder, 'v1/devices/remove', { name: d.name }))}>Remove<//></div></li>`)}
      ${list.data.length === 0 && html`<li class="quiet">A phone, or any SFTP app, can use this folder through ${may(folder).add_device ? 'this machine' : 'a machine that stores all of it'}.</li>`}</ul>`}`
}
