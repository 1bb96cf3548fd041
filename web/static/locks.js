// Who has locked what, and who waits for it.
import { html, Do, Of, Section } from './parts.js'
import { post, path, field } from './api.js'
import { resource, when } from './words.js'

const holder = l => (l.owner ? `${l.owner} on ` : '') + (l.mine ? 'this machine' : l.host)

function Lock({ folder, lock, all }) {
  const end = () => post(folder, 'locks/force', path(lock, 'resource', 'resource'), field('why', 'ended in the browser'))
  return html`<li><b class="path">${resource(lock)}</b> ${lock.state === 'held' ? 'is held by' : 'is waited for by'} ${holder(lock)}
    ${lock.since && ` since ${when(lock.since)}`}${lock.why && `: ${lock.why}`} <${Of} folder=${folder} all=${all} />
    ${lock.state === 'held' && html` <${Do} act=${end} aria-label=${'End the lock of ' + resource(lock)}
      question=${`${holder(lock)} may be at work, and what is changed there from now on may conflict. End the lock?`}>End it<//>`}</li>`
}

export function Locks({ id, title, folders }) {
  return html`<${Section} id=${id} title=${title}>
    ${folders.every(f => f.locks.length === 0) && html`<p class="quiet">Nothing is locked.</p>`}
    <ul class="list">${folders.map(f => f.locks.map(l => html`<${Lock} key=${f.key + l.id} folder=${f} lock=${l} all=${folders} />`))}</ul><//>`
}
