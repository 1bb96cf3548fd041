// Approving and undoing held changes. Both act only on the changes that their dialog has listed, and the user has left ticked.
import { useState } from './vendor/hooks.mjs'
import { get, post, Name } from './api.js'
import { html, open, Check, Form, Note, Path } from './parts.js'
import { count, visible, when } from './words.js'

const maxListed = 100 // of each group

const isDeletion = h => h.deleted
const amountOf = held => count(held.length, held.every(isDeletion) ? 'deletion' : 'change')

// settle approves or reverts the chosen ones of the held changes. A path includes those below it, so a directory is left
// out if a change in it is.
async function settle(folder, call, held, chosen) {
  const spared = new Set(held.filter(h => !chosen.has(h)).flatMap(h => Name.of(h).trail.map(name => name.encoded)))
  const paths = held.map(h => Name.of(h)).filter(name => !spared.has(name.encoded))
  const batch = 5000 // a request has a size limit; one without paths would mean all changes
  for (let i = 0; i < paths.length; i += batch) await post(folder, call, { path: paths.slice(i, i + batch) })
}

// A Group lists changes on which the action has the same effect. The latest come first: they may be unrelated work.
function Group({ held, effect, chosen, tick }) {
  const latest = held.toSorted((a, b) => new Date(b.since) - new Date(a.since)).slice(0, maxListed)
  const box = list => ({ checked: list.every(h => chosen.has(h)), onChange: e => tick(list, e.target.checked) })
  return html`<${Check} label=${amountOf(held)} hint=${effect} ...${box(held)} />
    <ul class="sheet paths">${latest.map(h => html`<li key=${h.path}><label><input type="checkbox" ...${box([h])} /> <${Path} text=${h.path} /></label> <small>${when(h.since)}</small></li>`)}
      ${held.length > maxListed && html`<li class="quiet">and ${(held.length - maxListed).toLocaleString()} more</li>`}</ul>`
}

function Review({ folder, held, undoing, close }) {
  const verb = undoing ? 'Undo' : 'Approve'
  const groups = Map.groupBy(held, h => undoing ? h.revert : h.approve)
  // An edit that is held with deletions is seldom part of the accident. The files of a repository are one group.
  const deleting = [...groups.values()].filter(list => list.some(isDeletion)).flat()
  const [chosen, setChosen] = useState(new Set(undoing && deleting.length ? deleting : held))
  const tick = (list, on) => setChosen(now => on ? now.union(new Set(list)) : now.difference(new Set(list)))
  const amount = amountOf([...chosen]), onlyDeleted = [...chosen].every(isDeletion)
  const text = !undoing ? 'If you approve, all machines apply the changes. They keep the old versions in their history.'
    : onlyDeleted ? 'The deleted files come back from the other machines.'
    : 'The synced versions come back. Files that were edited or added on this machine leave the folder, and move to its history.'
  const { sent } = held[0]
  const act = async () => {
    await settle(folder, undoing ? 'v1/held/revert' : 'v1/held/approve', held, chosen)
    close()
    if (undoing) return `Undoing ${amount}. ${onlyDeleted ? text : 'What was edited or added here moves to the history. You can restore it under History, All versions.'}`
  }
  return html`<${Form} title=${`${verb} the changes in ${folder.name}?`} submit=${chosen.size > 0 && (undoing ? 'Undo ' + amount : 'Approve and sync ' + amount)}
      danger=${undoing && !onlyDeleted} act=${act} close=${close}><p>${text} Changes without a tick stay as they are, and are not sent.</p>
    ${sent > 0 && html`<${Note}>${count(sent, 'earlier change was', 'earlier changes were')} sent before these were held.
      ${undoing ? ' If you undo all that are listed, those are undone too.' : ''}<//>`}
    ${[...groups].map(([effect, list]) => html`<${Group} key=${effect} held=${list} effect=${effect && `For each file, ${verb} ${visible(effect)}.`} chosen=${chosen} tick=${tick} />`)}<//>`
}

// review opens the dialog for the changes that are held for one cause. The status lists only the first of them.
async function review(folder, cause, undoing) {
  const held = (await get(folder, 'v1/held')).filter(h => h.cause === cause && h.actions?.[undoing ? 'revert' : 'approve'])
  if (held.length > 0) await open(Review, { folder, held, undoing })
}

export const approve = (folder, cause) => review(folder, cause, false)
export const undo = (folder, cause) => review(folder, cause, true)
