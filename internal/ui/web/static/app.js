// The page: an overview of all folders, one folder with its tabs, one machine, or the help.
import { render } from './vendor/preact.mjs'
import { useEffect, useLayoutEffect, useState } from './vendor/hooks.mjs'
import { events, get, manage, route } from './api.js'
import { enter, hasSecret } from './signin.js'
import { html, ignoreHeldEnter, rescueFocus, sleep, useLoad, Button, Empty, Overlays } from './parts.js'
import { merge, withMachines, Live } from './state.js'
import { share } from './tabs.js'
import { visible } from './words.js'
import { addFolder, joinFolder } from './add.js'
import { Overview } from './overview.js'
import { Folder } from './folder.js'
import { Machine } from './machine.js'
import { ThisMachine } from './settings.js'
import { Help } from './help.js'

const signedOut = { title: 'This browser is not signed in', text: 'Run resonate web on the machine, and open the link that it prints.' }
const disconnected = { title: 'This page is disconnected', text: 'It continues when resonate runs again at this address. If it does not, run resonate web for a new link.' }

// read publishes the arguments of merge after each change, until the stream ends.
async function read(publish) {
  const running = new Map()
  let all = [], report
  await enter()
  for await (const batch of events('/folders?brief=true&quiet=true')) {
    for (const e of batch) {
      if (e.all) all = e.all
      else if (e.report) report = e.report
      else if (e.ended) running.delete(e.key)
      else if (e.status) running.set(e.key, { ...e, arrived: Date.now() })
    }
    if (report) publish([report, all, [...running.values()]])
    if (!document.hidden) await sleep(50) // the events of many folders are drawn together; a hidden tab's timers are slow
  }
}

// follow reports the folders for as long as the page is open.
async function follow(show) {
  for (;; await sleep(1000)) {
    let closed = disconnected
    try {
      if (hasSecret()) await enter()
      await share('folders', { produce: read, join: enter, show: state => show({ report: merge(...state) }) })
    } catch (e) {
      if (e.refused) closed = signedOut
    }
    show({ closed })
  }
}

function useRoute() {
  const [now, set] = useState(route)
  // A new link to the same address does not load the page again by itself.
  useEffect(() => addEventListener('hashchange', () => hasSecret() ? location.reload() : set(route())), [])
  // Keyboard and screen reader users continue at the heading of a new screen.
  useLayoutEffect(() => { document.querySelector('h1')?.focus(); scrollTo(0, 0) }, [now.path])
  return now
}

// useLive returns the latest report with the paired machines, or else why the page is closed.
function useLive() {
  const [{ report, closed }, show] = useState({})
  const [refreshes, setRefreshes] = useState(0)
  useEffect(() => { follow(show) }, [])
  const pairing = JSON.stringify([report?.machine, report?.folders.map(f => [f.path, f.verdict.running, [...f.verdict.peers, ...f.verdict.guests || []].map(p => [p.peer.id, p.machine, p.connected])])])
  const about = useLoad(async () => report && get(manage, 'about'), [!report, refreshes], pairing).data
  return { closed, live: report && { ...withMachines(report, about), refresh: () => setRefreshes(n => n + 1) } }
}

// screenOf returns the title and the content of the screen that the address names.
function screenOf(live, { path, tab, name }) {
  const folder = live.folders.find(f => f.path === path)
  const machine = path === 'machine' && live.machines.find(m => encodeURIComponent(m.key) === tab)
  if (folder) return [folder.name, html`<${Folder} key=${path} folder=${folder} tab=${tab} name=${name} />`]
  if (machine) return [machine.name, html`<${Machine} key=${machine.key} machine=${machine} />`]
  if (path === 'settings') return ['Settings', html`<${ThisMachine} />`]
  if (path === 'help') return ['Help', html`<${Help} />`]
  return ['', html`<${Overview} report=${live} />`]
}

const Header = ({ live }) => html`<header><div><a class="brand" href="#/"><img src="icon.svg" alt="" /><span class="wide">resonate</span><bdi>${live?.name}</bdi></a>
  ${live && html`<div class="actions"><a class="button plain wide" href="#/help">Help</a>
    <${Button} icon="join" act=${joinFolder}><span>Join<span class="wide"> a folder</span></span><//>
    <${Button} icon="plus" class="primary" act=${addFolder}><span>Add<span class="wide"> a folder</span></span><//></div>`}</div></header>`

function Page() {
  const { live, closed } = useLive()
  const place = useRoute()
  const [heading, screen] = live ? screenOf(live, place) : []
  const title = (live?.attention ? `(${live.attention}) ` : '') + [heading, live?.name, 'resonate'].filter(Boolean).join(' – ')
  useEffect(() => { document.title = title }, [title])
  return html`<${Live.Provider} value=${live}><${Header} live=${live} />
    <main>${closed ? html`<div role="alert"><${Empty} icon="info" title=${closed.title}><p>${closed.text}</p><//></div>`
      : screen || html`<p class="loading" role="status">Loading…</p>`}</main>
    ${live && html`<footer>resonate ${visible(live.version)} · <a href="#/settings">Machine settings</a> · <a href="#/help">Help</a></footer>`}
    <${Overlays} /><//>`
}

rescueFocus()
ignoreHeldEnter()
render(html`<${Page} />`, document.body)
