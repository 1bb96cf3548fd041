// Taking over the lock service of folders whose other voters are lost.
import { get, post } from './api.js'
import { forAll, html, open, useLoad, Button, Form, Note, Pending } from './parts.js'
import { machineOf, may } from './state.js'
import { count, some } from './words.js'

// lostVoters returns those of the folders that have no majority, each with the machines that are missing.
async function lostVoters(folders) {
  const quorums = await Promise.all(folders.map(f => get(f, 'v1/quorum')))
  const lost = (folder, q) => some((q.voters || []).filter(v => !v.connected).map(v => machineOf(folder, v)))
  return folders.flatMap((folder, i) => quorums[i].majority ? [] : [{ ...folder, lost: lost(folder, quorums[i]) }])
}

function Question({ folders, close }) {
  const list = useLoad(() => lostVoters(folders), [])
  const act = async () => {
    await forAll(list.data, folder => post(folder, 'take-over'))
    close()
    return `Locks are available again in ${count(list.data.length, 'folder')}.`
  }
  return html`<${Form} title="Take over the locks?" submit=${list.data?.length > 0 && 'They are lost: take over'} danger act=${act} close=${close}><${Pending} of=${list} />
    ${list.data?.length === 0 && html`<${Note}>A majority of the voters is connected. No take-over is needed.<//>`}
    ${list.data?.length > 0 && html`<ul class="bullets">${[...Map.groupBy(list.data, f => f.lost)].map(([lost, same]) => html`
        <li><b>${some(same.map(f => f.name))}</b>${lost && html`: not connected to <b>${lost}</b>`}</li>`)}</ul>
      <p>This machine becomes the only voter, and all locks are released. Take over on one machine only, and only if the others are lost for good.
        If they are merely unreachable, both sides would grant locks.</p>`}<//>`
}

export function TakeOver({ folders: all }) {
  const folders = all.filter(f => may(f).take_over)
  return folders.length > 0 && html`<${Button} act=${() => open(Question, { folders })}>Take over…<//>`
}
