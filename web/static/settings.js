// The settings and the log of a folder. Both work while it is stopped.
import { useEffect, useLayoutEffect, useRef, useState } from './vendor/hooks.mjs'
import { get, manage, post } from './api.js'
import { html, useLoad, Button, Empty, Field, Form, Icon, Pending, Search } from './parts.js'
import { sentence, visible } from './words.js'

const limit = { placeholder: 'No limit', hint: 'Bytes per second, such as 500KiB or 2MB, for all machines together.' }
const fields = {
  'max-send': { label: 'Upload limit', ...limit },
  'max-recv': { label: 'Download limit', ...limit },
  relay: { label: 'Relay', placeholder: 'None', hint: 'The address that resonate relay prints. Machines that cannot reach each other connect through it.' },
}

async function remove(folder) {
  const left = await post(manage, 'remove', { path: folder.path })
  location.hash = '#/'
  return [`Removed ${folder.name}.`, folder.verdict.state !== 'missing' && `Its files are still in ${left.path}.`, left.history && `Earlier versions are in ${left.history}.`,
    left.config && `Your settings are still in ${left.config}.`, left.forget && 'The other machines could not be notified: remove this machine there.'].filter(Boolean).join(' ')
}

export function Remove({ folder }) {
  const confirm = { title: `Remove ${folder.name}?`, text: 'This machine stops syncing the folder. No files are deleted, here or elsewhere. To sync it again, you have to join it again.', yes: 'Remove the folder', danger: true }
  return html`<${Button} class="danger" confirm=${confirm} act=${() => remove(folder)}>Remove…<//>`
}

export function Settings({ folder }) {
  const [saves, setSaves] = useState(0)
  const settings = useLoad(() => get(manage, 'settings', { path: folder.path }), [saves])
  const relay = folder.status?.relay
  const shown = key => /^0\s*B?$/.test(settings.data[key]) ? '' : settings.data[key]
  const save = async values => {
    const changes = Object.entries(values).map(([key, value]) => [key, value.trim()]).filter(([key, value]) => value !== shown(key))
    await post(manage, 'settings', { path: folder.path, ...Object.fromEntries(changes) })
    setSaves(saves + 1)
    return 'Saved the settings.'
  }
  return html`<div class="columns even"><div class="card"><${Pending} of=${settings} />
      ${settings.data && html`<${Form} title="Network" submit="Save the settings" act=${save}>
        ${Object.entries(fields).filter(([key]) => key in settings.data).map(([key, field]) => html`<${Field} key=${key} name=${key} defaultValue=${shown(key)} ...${field} />`)}
        ${relay?.connected && html`<p class="good"><${Icon} name="ok" /> Connected to the relay ${relay.address}.</p>`}<//>`}</div>
    <div class="card"><h2>Remove this folder</h2><p class="quiet">Stops syncing it on this machine for good. Your files stay where they are.</p>
      <div class="actions"><${Remove} folder=${folder} /></div></div></div>`
}

export function Log({ folder }) {
  const [tick, setTick] = useState(0)
  const [search, setSearch] = useState('')
  const log = useLoad(() => get(manage, 'log', { path: folder.path, lines: 500 }), [], tick)
  const sheet = useRef(), following = useRef(true)
  useEffect(() => { const timer = setInterval(() => setTick(n => n + 1), 2000); return () => clearInterval(timer) }, [])
  useLayoutEffect(() => { if (following.current) sheet.current?.scrollTo(0, sheet.current.scrollHeight) }, [log])
  if (!log.data) return html`<${Pending} of=${log} />`
  if (!log.data.lines?.length) return html`<div class="card"><${Empty} icon="file" title="The log is empty"><p>${sentence(log.data.note)}</p><//></div>`
  const tone = line => /\bERROR\b/.test(line) ? 'bad' : /\bWARN/.test(line) ? 'warn' : ''
  return html`<div class="bar"><p class="quiet">The last 500 lines at most. New ones appear at the end.</p><${Search} label="Filter the log" value=${search} set=${setSearch} /></div>
    <pre ref=${sheet} class="sheet log" tabindex="0" aria-label="Log" onScroll=${({ target: t }) => { following.current = t.scrollTop + t.clientHeight > t.scrollHeight - 20 }}>
      ${log.data.lines.filter(line => line.toLowerCase().includes(search.toLowerCase())).map(line => html`<span class=${tone(line)}>${visible(line)}</span>`)}</pre>`
}
