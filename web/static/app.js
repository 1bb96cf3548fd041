// The page: an overview of all folders, or one folder with its tabs.
import { render } from './vendor/preact.mjs'
import { useEffect, useLayoutEffect, useState } from './vendor/hooks.mjs'
import { enter, events, route } from './api.js'
import { html, sleep, Button, Empty, Overlays } from './parts.js'
import { merge } from './state.js'
import { sentence } from './words.js'
import { addFolder, joinFolder } from './add.js'
import { Overview } from './overview.js'
import { Folder } from './folder.js'

// follow reports the folders for as long as the page is open.
async function follow(show) {
  for (;; await sleep(1000)) {
    const running = new Map()
    let all = [], report
    try {
      await enter()
      for await (const e of events()) {
        if (e.all) all = e.all
        else if (e.report) report = e.report
        else if (e.ended) running.delete(e.key)
        else if (e.status) running.set(e.key, e)
        if (report) show({ report: merge(report, all, [...running.values()]) })
      }
    } catch (e) {
      if (e.refused) return show({ closed: sentence(e.message) })
    }
    show({ closed: 'resonate web has exited. Your folders keep syncing. Run it again to get a new link.' })
  }
}

function useRoute() {
  const [now, set] = useState(route)
  useEffect(() => addEventListener('hashchange', () => set(route())), [])
  // Keyboard and screen reader users continue at the heading of a new screen.
  useLayoutEffect(() => { document.querySelector('h1')?.focus(); scrollTo(0, 0) }, [now.path])
  return now
}

function Page() {
  const [{ report, closed }, show] = useState({})
  const { path, tab, name } = useRoute()
  useEffect(() => { follow(show) }, [])
  const folders = report?.folders, wrong = report?.attention
  const folder = folders?.find(f => f.path === path)
  useEffect(() => { document.title = `${wrong ? `(${wrong}) ` : ''}${folder ? folder.name + ' – ' : ''}resonate` }, [wrong, folder?.name])
  return html`<header><div><a class="brand" href="#/"><img src="icon.svg" alt="" />resonate</a>
      ${folders && html`<div class="actions"><${Button} icon="join" act=${joinFolder}><span>Join<span class="wide"> a folder</span></span><//>
        <${Button} icon="plus" class="primary" act=${addFolder}><span>Add<span class="wide"> a folder</span></span><//></div>`}</div></header>
    <main>${closed ? html`<div role="alert"><${Empty} icon="info" title="This page is disconnected"><p>${closed}</p><//></div>`
      : !folders ? html`<p class="loading" role="status">Loading…</p>`
      : folder ? html`<${Folder} key=${path} folder=${folder} tab=${tab} name=${name} />` : html`<${Overview} report=${report} />`}</main>
    <${Overlays} />`
}

render(html`<${Page} />`, document.body)
