// The settings of this machine, and the settings and the log of a folder, which work while it is stopped.
import { useContext, useLayoutEffect, useRef, useState } from './vendor/hooks.mjs'
import { get, manage, post } from './api.js'
import { html, useLoad, useTick, useVisitState, Back, Button, Check, Empty, Form, Icon, Pending, Search } from './parts.js'
import { limit, may, Live } from './state.js'
import { sentence, some, visible } from './words.js'
import { useValues, Direction, HistoryLimits, Network, Storage, Text } from './fields.js'
import { Browsers } from './browsers.js'
import { askToRemove } from './lastcopies.js'

async function remove(folder) {
  const left = await post(manage, 'remove', { path: folder.path })
  location.hash = '#/'
  return [`Removed ${folder.name}.`, folder.verdict.state !== 'missing' && `Its files are still in ${left.path}.`, left.history && `Earlier versions are in ${left.history}.`,
    left.config && `Your settings are still in ${left.config}.`, left.forget && 'The other machines could not be notified: remove this machine there.',
    left.guests && `These guests were not connected, and do not know of it: ${visible(left.guests.join(', '))}.`].filter(Boolean).join(' ')
}

export function Remove({ folder }) {
  const question = { folder, title: `Remove ${folder.name}?`, text: 'This machine stops syncing the folder. No files are deleted, here or elsewhere. To sync it again, you have to join it again.', yes: 'Remove the folder' }
  return html`<${Button} class="danger" act=${async () => await askToRemove(question) && remove(folder)}>Remove…<//>`
}

// Stored is a form for the settings at a route of the manager. Its child is a function that returns the fields.
function Stored({ call, about, children: fields }) {
  const live = useContext(Live)
  const loaded = useLoad(() => get(manage, call, about), [])
  const [saved, setSaved] = useState()
  const stored = saved || loaded.data, form = useValues(stored)
  const save = async () => {
    const changes = Object.entries(form.changed).filter(([key, value]) => value !== stored[key])
    await post(manage, call, { ...about, ...Object.fromEntries(changes) })
    setSaved(form.values)
    live.refresh()
    return 'Saved the settings.'
  }
  return stored ? html`<${Form} submit="Save the settings" act=${save}>${fields(form)}<//>` : html`<${Pending} of=${loaded} />`
}

export function Settings({ folder }) {
  const relay = folder.status?.relay
  return html`<${Stored} call="settings" about=${{ path: folder.path }}>${form => html`<div class="columns even">
      <div class="card"><h2>Files</h2>${folder.status && !may(folder).direction ? html`<p>${limit(folder)} Changes made here are not sent.</p>` : html`<${Direction} ...${form} />`}<${Storage} path=${visible(folder.path)} ...${form} /><${HistoryLimits} ...${form} /></div>
      <div class="card"><h2>Network</h2><${Network} ...${form} />
        ${relay?.connected && html`<p class="good"><${Icon} name="ok" /> Connected to the relay ${relay.address}.</p>`}
        <p class="quiet">These are for this folder alone. See also the <a href="#/settings">settings of this machine</a>.</p></div></div>`}<//>
    <div class="card bar apart"><div><h2>Remove this folder</h2><p class="quiet">Stops syncing it on this machine for good. Your files stay where they are.</p></div>
      <${Remove} folder=${folder} /></div>`
}

// Reachable is the switch for the public address. Turning it off and on keeps a name or an address that was set by command.
function Reachable({ form, now }) {
  const [on] = useState(form.values.public || 'auto')
  return html`<${Check} label="Reach this machine from the internet" checked=${!!form.values.public} onChange=${e => form.set({ public: e.target.checked ? on : '' })} />
    <p id="public" class=${now?.error ? 'warn' : 'quiet'}>${now?.error ? sentence(visible(now.error))
      : now ? `The public address is ${visible(now.addresses.join(' or '))}.` : 'This asks the router of the present network, and no other, to open a port.'}</p>`
}

export function ThisMachine() {
  const live = useContext(Live)
  const apart = live.folders.filter(f => f.status && !f.status.hosted)
  return html`<${Back} /><div><h1 tabindex="-1"><bdi>${live.name}</bdi></h1><p class="quiet">The settings of this machine, for all its folders together.</p></div>
    <${Stored} call="this-machine">${form => html`<div class="columns even">
      <div class="card"><h2>This machine</h2><${Text} of=${form} name="name" label="Name" placeholder="The host name" hint="Machines that pair with this one start with this name." />
        <${Text} of=${form} name="port" label="Port" type="number" min="1" max="65535" placeholder="7373, or the next free one" hint="Other machines reach all folders through it." />
        <${Check} label="Find paired machines on the local network" checked=${form.values.discover !== 'false'} onChange=${e => form.set({ discover: e.target.checked ? '' : 'false' })} />
        <${Reachable} form=${form} now=${live.folders.find(f => f.status?.public)?.status.public} /></div>
      <div class="card"><h2>Network</h2><${Network} ...${form} />
        ${apart.length > 0 && html`<p class="quiet">These settings do not cover folders with a process of their own: ${some(apart.map(f => f.name))}.</p>`}</div></div>`}<//>
    <${Browsers} />`
}

export function Log({ folder }) {
  const [search, setSearch] = useVisitState('search', '')
  const log = useLoad(() => get(manage, 'log', { path: folder.path, lines: 500 }), [], useTick())
  const sheet = useRef(), following = useRef(true)
  useLayoutEffect(() => { if (following.current) sheet.current?.scrollTo(0, sheet.current.scrollHeight) }, [log])
  if (!log.data) return html`<${Pending} of=${log} />`
  if (!log.data.lines?.length) return html`<div class="card"><${Empty} icon="file" title="The log is empty"><p>${sentence(log.data.note)}</p><//></div>`
  const tone = line => /\bERROR\b/.test(line) ? 'bad' : /\bWARN/.test(line) ? 'warn' : ''
  return html`<div class="bar"><p class="quiet">The last 500 lines at most. New ones appear at the end.</p><${Search} label="Filter the log" value=${search} set=${setSearch} /></div>
    <pre ref=${sheet} class="sheet log" tabindex="0" aria-label="Log" onScroll=${({ target: t }) => { following.current = t.scrollTop + t.clientHeight > t.scrollHeight - 20 }}>
      ${log.data.lines.filter(line => line.toLowerCase().includes(search.toLowerCase())).map(line => html`<span class=${tone(line)}>${visible(line)}</span>`)}</pre>`
}
