// One folder, with its tabs.
import { link } from './api.js'
import { html, Back, Empty, Path, Pill } from './parts.js'
import { folderNote, may, offers } from './state.js'
import { Controls, Progress, Whereabouts, facts } from './overview.js'
import { Invitations, Offers } from './offers.js'
import { Problems } from './problems.js'
import { Files } from './files.js'
import { Transfers, Waits } from './transfers.js'
import { Deleted } from './deleted.js'
import { History } from './history.js'
import { Conflicts } from './conflicts.js'
import { Activity } from './activity.js'
import { Members } from './share.js'
import { Devices } from './devices.js'
import { Store } from './store.js'
import { Directories } from './directories.js'
import { Ignore } from './ignore.js'
import { Log, Settings } from './settings.js'

const Machines = ({ folder }) => html`<${Members} folder=${folder} /><${Devices} folder=${folder} />`

// Each tab has one view or several, by their names in the address. It opens with the first.
const tabs = {
  Files: { files: ['Files', Files] },
  History: { deleted: ['Deleted files', Deleted], history: ['All versions', History] },
  Conflicts: { conflicts: ['Conflicts', Conflicts] },
  Activity: { activity: ['Activity', Activity] },
  Machines: { machines: ['Machines', Machines] },
  Settings: {
    settings: ['General', Settings], directories: ['Directories', Directories], ignore: ['Ignore rules', Ignore], store: ['Store', Store], log: ['Log', Log],
  },
}

const Views = ({ folder, views, tab, name }) => Object.keys(views).length > 1 && html`<nav class="views" aria-label="Views">
  ${Object.entries(views).filter(([id]) => id !== 'store' || !folder.status || may(folder).store).map(([id, [title]]) => html`<a key=${id} href=${link(folder, id, name)} aria-current=${id === tab && 'page'}>${title}</a>`)}</nav>`

export function Folder({ folder, tab, name }) {
  const { verdict } = folder
  const views = Object.values(tabs).find(its => Object.hasOwn(its, tab)) || tabs.Files
  const [title, Tab] = views.files || views[tab]
  const oneFile = folder.status?.transfers && folder.status.progress?.files_total === 1 // its own bar is enough
  const conflicts = folder.status?.conflicts
  const problems = folder.problems.filter(p => p.kind !== 'conflicts' && p.kind !== 'stopped')
  const note = folder.status && !problems.some(p => p.cause && verdict.detail?.endsWith(p.cause)) && folderNote(folder)
  return html`<${Back} />
    <div class="title"><div><div class="line"><h1 tabindex="-1"><bdi>${folder.name}</bdi></h1><${Pill} verdict=${verdict} /></div>
      <p class="quiet"><${Path} text=${folder.path} />${folder.status && ' · ' + facts(folder)}</p>
      ${note && html`<p class="quiet">${note}</p>`}</div><${Controls} folder=${folder} /></div>
    <${Problems} list=${problems} />
    <${Whereabouts} of=${verdict} folders=${[folder]} />
    ${!oneFile && html`<${Progress} folder=${folder} />`}<${Transfers} folder=${folder} /><${Waits} folder=${folder} />
    <${Offers} list=${offers([folder]).filter(o => !o.received)} /><${Invitations} folders=${[folder]} />
    <nav class="tabs" aria-label="Sections">${Object.entries(tabs).map(([title, its]) => html`
      <a key=${title} href=${link(folder, Object.keys(its)[0])} aria-current=${its === views && 'page'}>
        ${title}${its.conflicts && conflicts > 0 && html` <span class="badge">${conflicts.toLocaleString()}</span>`}</a>`)}</nav>
    <${Views} folder=${folder} views=${views} tab=${tab} name=${name} />
    <section id="tab" tabindex="-1" aria-label=${title}>${folder.status || Tab === Settings || Tab === Log ? html`<${Tab} key=${tab + name.encoded} folder=${folder} name=${name} />`
      : folder.stopped ? html`<div class="card"><${Empty} icon="stop" title="This folder is stopped"><p>${folderNote(folder)}</p><//></div>`
      : verdict.level === 'bad' ? html`<div class="card"><${Empty} icon="warn" title="This folder cannot be shown"><p>${folderNote(folder)}</p><//></div>`
      : html`<p class="loading" role="status">Loading…</p>`}</section>`
}
