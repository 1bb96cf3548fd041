// The latest changes of a folder, and its locks.
import { useEffect, useState } from './vendor/hooks.mjs'
import { events, link, post, Name } from './api.js'
import { html, sleep, Button, Empty, Graph, Icon, Path, Pending } from './parts.js'
import { machineOf, may } from './state.js'
import { inTurn } from './tabs.js'
import { sentence, visible, when } from './words.js'
import { TakeOver } from './locks.js'
import { restore } from './viewer.js'

// useActivity returns the locks and the changes of a folder as useLoad does. They are costly, so only this tab gets them.
function useActivity({ key }) {
  const [result, set] = useState({})
  useEffect(() => {
    const end = new AbortController()
    let shown = false // the earlier changes have been read
    ;(async () => {
      for (; !end.signal.aborted; await sleep(1000)) {
        try {
          let complete = false
          await inTurn('activity', end.signal, () => complete, async signal => {
            for await (const batch of events(`/folder/${key}/activity`, signal)) {
              const data = batch.at(-1)
              if (!data?.status) continue
              complete = !data.reading
              if (complete || !shown) set({ data })
              shown ||= complete
            }
          })
        } catch (e) {
          set({ error: sentence(e.message) })
        }
      }
    })()
    return () => end.abort()
  }, [key])
  return result
}

function delivery(folder, { all, has, not_here }) {
  const words = p => p.has === 'yes' || p.seen ? 'received by' : p.has === 'no' && p.knows ? 'not stored on' : 'not confirmed by'
  const part = label => {
    const names = (has || []).filter(p => words(p) === label).map(p => machineOf(folder, p)).join(', ')
    return names && `${label} ${names}`
  }
  return all ? 'on all machines' : [not_here && 'not stored on this machine', ...['received by', 'not stored on', 'not confirmed by'].map(part)].filter(Boolean).join(', ')
}

function Change({ folder, change }) {
  const e = change.event, name = Name.of(e)
  const verb = e.kind === 'conflict' ? 'had a conflict' : e.from ? html`moved from <${Path} text=${e.from} />` : e.what === 'deleted' ? 'deleted' : 'changed'
  return html`<li><span class="quiet"><${Icon} name=${e.kind === 'conflict' ? 'conflict' : { deleted: 'close', directory: 'folder' }[e.what] || 'file'} /></span>
    <span class="text"><${Path} text=${e.path} /> <span class="quiet">${verb}${e.author && e.kind !== 'conflict' && ` by ${e.device ? 'the device ' + e.device : machineOf(folder, e.author)}`}</span></span>
    <span class=${change.all ? 'good' : 'quiet'}>${delivery(folder, change)}</span><span class="time">${when(e.time)}</span>
    <div class="actions fixed">${change.restorable && !e.path.includes('.conflict-')
      ? html`<${Button} icon="undo" aria-label=${'Undo the deletion of ' + e.path} act=${() => restore(folder, name)}>Undo<//>`
      : html`<a class="button plain" aria-label=${'History of ' + e.path} href=${link(folder, 'history', name)}>History</a>`}</div></li>`
}

function Lock({ folder, lock }) {
  const what = lock.resource.replace(/^tree:$/, 'The whole folder').replace(/^tree:(.*)$/s, '$1/').replace(/^(path|name):/, '')
  const who = lock.program ? [lock.user, lock.program].filter(Boolean).join(' with ') : lock.owner
  const holder = (who ? `${visible(who)} on ` : '') + (lock.mine ? 'this machine' : machineOf(folder, { id: lock.node, name: lock.host }))
  const confirm = { title: 'Release this lock?', text: `It is held by ${holder}, who may still be working. Further changes there may conflict.`, yes: 'Release the lock', danger: true }
  return html`<li><span class="quiet"><${Icon} name="lock" /></span>
    <span class="text"><${Path} text=${what} /> <span class="quiet">${lock.state === 'held' ? 'locked' : 'requested'} by ${holder}${lock.mode === 'shared' && ', shared'}${lock.why && ` (${visible(lock.why)})`}</span></span>
    <span class="time">${lock.since && when(lock.since)}</span>
    <div class="actions fixed">${lock.state === 'held' && !lock.program && may(folder).release && html`<${Button} aria-label=${'Release the lock of ' + what} confirm=${confirm}
      act=${() => post(folder, 'v1/locks/force', { resource: Name.of(lock, 'resource'), why: 'released in the browser' })}>Release<//>`}</div></li>`
}

export function Activity({ folder }) {
  const activity = useActivity(folder), { status } = folder
  if (!activity.data) return html`<${Pending} of=${activity} />`
  const { locks, changes, reading } = activity.data
  const unlisted = may(folder).take_over && !folder.problems.some(p => p.kind === 'locks')
  return html`${unlisted && html`<div class="note"><${Icon} name="lock" /><span class="text">Locks are ${status.locks}.</span>
    <${TakeOver} folders=${[folder]} /></div>`}
    ${locks.length > 0 && html`<h2>${status.locks ? 'Checked out when locks were last available' : 'Locks'}</h2><ul class="card rows">${locks.slice(0, 100).map(l => html`<${Lock} key=${l.id || [l.resource, l.owner, l.since].join()} folder=${folder} lock=${l} />`)}
      ${locks.length > 100 && html`<li class="quiet">and ${(locks.length - 100).toLocaleString()} more</li>`}</ul>`}
    <div class="bar"><h2>Latest changes</h2><${Graph} rates=${folder.rates} /></div>
    <ul class="card rows">${changes.map(c => html`<${Change} key=${c.event.kind + c.event.time + c.event.path} folder=${folder} change=${c} />`)}
      ${changes.length === 0 && (reading ? html`<${Pending} of=${{}} />` : html`<${Empty} icon="sync" title="No changes in the last day" />`)}</ul>`
}
