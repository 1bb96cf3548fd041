// One folder, with its tabs.
import { link } from './api.js'
import { html, Back, Empty, Path, Pill } from './parts.js'
import { folderNote, offers } from './state.js'
import { Controls, Progress, facts } from './overview.js'
import { Offers } from './offers.js'
import { Problems } from './problems.js'
import { Files } from './files.js'
import { History } from './history.js'
import { Conflicts } from './conflicts.js'
import { Activity } from './activity.js'
import { Members } from './share.js'
import { Store } from './store.js'
import { Directories } from './directories.js'
import { Ignore } from './ignore.js'
import { Log, Settings } from './settings.js'

const tabs = {
  files: ['Files', Files], history: ['History', History], conflicts: ['Conflicts', Conflicts], activity: ['Activity', Activity],
  machines: ['Machines', Members], store: ['Store', Store], directories: ['Directories', Directories], ignore: ['Ignore rules', Ignore], settings: ['Settings', Settings], log: ['Log', Log],
}

export function Folder({ folder, tab, name }) {
  const { verdict } = folder
  const [title, Tab] = Object.hasOwn(tabs, tab) ? tabs[tab] : tabs.files
  const conflicts = folder.status?.conflicts
  return html`<${Back} />
    <div class="title"><div><div class="line"><h1 tabindex="-1"><bdi>${folder.name}</bdi></h1><${Pill} verdict=${verdict} /></div>
      <p class="quiet"><${Path} text=${folder.path} />${folder.status && ' · ' + facts(folder)}</p>
      ${folder.status && folderNote(folder) && html`<p class="quiet">${folderNote(folder)}</p>`}</div><${Controls} folder=${folder} /></div>
    <${Progress} folder=${folder} />
    <${Problems} list=${folder.problems.filter(p => p.kind !== 'conflicts' && p.kind !== 'stopped')} />
    <${Offers} list=${offers([folder]).filter(o => !o.received)} />
    <nav class="tabs" aria-label="Sections">${Object.entries(tabs).map(([id, [title]]) => html`<a key=${id} href=${link(folder, id)} aria-current=${id === tab && 'page'}>
      ${title}${id === 'conflicts' && conflicts > 0 && html` <span class="badge">${conflicts.toLocaleString()}</span>`}</a>`)}</nav>
    <section id="tab" aria-label=${title}>${folder.status || Tab === Settings || Tab === Log ? html`<${Tab} key=${tab + name.encoded} folder=${folder} name=${name} />`
      : folder.stopped ? html`<div class="card"><${Empty} icon="stop" title="This folder is stopped"><p>${folderNote(folder)}</p><//></div>`
      : verdict.level === 'bad' ? html`<div class="card"><${Empty} icon="warn" title="This folder cannot be shown"><p>${folderNote(folder)}</p><//></div>`
      : html`<p class="loading" role="status">Loading…</p>`}</section>`
}
