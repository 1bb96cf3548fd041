// The page: all folders of the user, what is wrong with them first.
import { render } from './vendor/preact.mjs'
import { useEffect, useState } from './vendor/hooks.mjs'
import { enter, folders } from './api.js'
import { html } from './parts.js'
import { Trouble, troubles } from './trouble.js'
import { Folders } from './folders.js'
import { Changes } from './changes.js'
import { Locks } from './locks.js'
import { History } from './history.js'
import { Members } from './members.js'

const pause = ms => new Promise(done => setTimeout(done, ms))

// follow keeps what is known of the folders, for as long as the page is open.
async function follow(show) {
  await enter()
  for (;;) {
    const known = new Map() // the folders whose daemons have answered
    let all = []
    try {
      for await (const f of folders()) {
        if (!f) continue
        if (f.all) all = f.all
        else if (f.ended) known.delete(f.key)
        else known.set(f.key, f)
        const running = [...known.values()].sort((a, b) => a.status.folder.path < b.status.folder.path ? -1 : 1)
        const silent = all.filter(it => !running.some(r => r.status.folder.path === it.path))
        show({ folders: running, stopped: silent.filter(it => it.start), loading: silent.filter(it => !it.start) })
      }
    } catch (e) {
      if (e.refused) return show({ folders: [], closed: e.message })
    }
    show({ folders: [], closed: 'This page has lost its program: run resonate web again, and open its link.' })
    await pause(1000)
  }
}

const sections = [['folders', 'Folders', Folders], ['changes', 'Changes', Changes], ['locks', 'Locks', Locks], ['history', 'History', History], ['members', 'Members', Members]]

function Page() {
  const [{ folders, stopped, loading, closed }, show] = useState({})
  useEffect(() => { follow(show) }, [])
  const wrong = folders ? folders.reduce((n, f) => n + troubles(f), stopped.length) : 0
  useEffect(() => { document.title = wrong ? `(${wrong}) resonate` : 'resonate' }, [wrong])
  if (closed) return html`<main><p class="closed" role="alert">${closed}</p></main>`
  if (!folders) return html`<main><p class="quiet">Looking for the daemons that run here…</p></main>`
  return html`
    <header><h1>resonate</h1><nav aria-label="Sections">
      <a href="#trouble">Trouble${wrong > 0 && html` <b class="badge">${wrong}</b>`}</a>
      ${sections.map(([id, title]) => html`<a key=${id} href=${'#' + id}>${title}</a>`)}</nav></header>
    <main><${Trouble} folders=${folders} stopped=${stopped} loading=${loading} />
      ${sections.map(([id, title, Part]) => html`<${Part} key=${id} id=${id} title=${title} folders=${folders} stopped=${stopped} loading=${loading} />`)}</main>`
}

render(html`<${Page} />`, document.body)
