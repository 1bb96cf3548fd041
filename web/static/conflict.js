// A file that was changed on two machines at once: which versions there are, and one made of two.
import { useEffect, useState } from './vendor/hooks.mjs'
import { html, Do, Of } from './parts.js'
import { get, post, send, path, field } from './api.js'
import { count, edited, side, size } from './words.js'

const Version = ({ v, children }) => html`<li><b>${v.name || v.node}</b>, changed ${edited(v)}, ${v.kind === 'file' ? size(v.size) : v.kind} ${children}</li>`

export function Conflict({ folder, conflict }) {
  const [merges, setMerges] = useState(null) // the copy that is compared
  const resolve = (of, keep) => () => post(folder, 'conflicts/resolve', path(of), field('keep', keep))
  const named = conflict.mine
  // Sorted by machine, so that each machine has the same place in every conflict.
  const versions = [named, ...conflict.copies].filter(Boolean).sort((a, b) => a.node.localeCompare(b.node))
  return html`<li class="trouble"><h3><span class="path">${conflict.path}</span> was changed on two machines at once <${Of} folder=${folder} all=${folder.all} /></h3>
    <ul class="versions">
      ${versions.map(c => html`<${Version} key=${c.path} v=${c}>
        <${Do} act=${c === named ? resolve(conflict, 'mine') : resolve(c, 'theirs')} aria-label=${'Keep the version of ' + side(c)}>Keep this one<//>
        ${named && c !== named && named.kind === 'file' && c.kind === 'file' && html`<button aria-expanded=${merges === c.path} onClick=${() => setMerges(merges === c.path ? null : c.path)}>Compare and merge</button>`}<//>`)}
    </ul>
    <p><${Do} act=${resolve(conflict, 'both')}>Keep all, under names of their own<//> <span class="quiet">What is not kept stays in the history.</span></p>
    ${conflict.copies.filter(c => c.path === merges).map(c => html`<${Merge} key=${c.path} folder=${folder} copy=${c} close=${() => setMerges(null)} />`)}</li>`
}

// choice tells what becomes of a part: what the user said or, where one side alone has changed it, that side's. '': nobody knows yet.
const choice = (p, said) => said || (p.by_mine && p.by_theirs ? '' : p.by_theirs ? 'theirs' : 'mine')

// chosen is the text that a part becomes, or both with marks around, as git has them.
function chosen(p, which, mine, theirs) {
  const line = text => text && !text.endsWith('\n') ? text + '\n' : text
  return {
    mine: p.mine, theirs: p.theirs, both: line(p.mine) + p.theirs,
    '': `<<<<<<< ${side(mine)}\n${line(p.mine)}=======\n${line(p.theirs)}>>>>>>> ${side(theirs)}\n`,
  }[which]
}

const around = 3 // equal lines that are shown beside what differs

function Equal({ text }) {
  const lines = text.split('\n')
  if (lines.length <= 2 * around + 2) return html`<pre class="equal">${text}</pre>`
  return html`<pre class="equal">${lines.slice(0, around).join('\n')}</pre>
    <details><summary>${lines.length - 1 - 2 * around} equal lines</summary><pre class="equal">${lines.slice(around, -around - 1).join('\n')}</pre></details>
    <pre class="equal">${lines.slice(-around - 1).join('\n')}</pre>`
}

function Merge({ folder, copy, close }) {
  const [it, setIt] = useState({ choices: {} })
  useEffect(() => {
    get(folder, 'merge', path(copy)).then(sides => setIt({ sides, choices: {} }), e => setIt({ choices: {}, error: e.message }))
  }, [copy.hash, copy.path])
  if (it.error) return html`<p class="error" role="alert">${it.error}</p>`
  if (!it.sides) return html`<p class="quiet">Reading both versions…</p>`
  const { conflict, parts, base } = it.sides
  const [mine, theirs] = [conflict.mine, conflict.copies[0]]
  const made = parts.map((p, i) => chosen(p, choice(p, it.choices[i]), mine, theirs)).join('')
  const open = it.edited === undefined ? parts.filter((p, i) => !choice(p, it.choices[i])).length : 0
  const text = it.edited === undefined ? made : it.edited
  const pick = (i, which) => setIt({ ...it, choices: { ...it.choices, [i]: which }, edited: undefined })
  const save = () => {
    // A text area has no other line ends than \n.
    const content = it.edited !== undefined && made.includes('\r\n') ? text.replace(/\r?\n/g, '\r\n') : text
    return send(folder, 'conflicts/merged', content, path(conflict), field('mine', mine.hash), path(theirs, 'copy'), field('theirs', theirs.hash)).then(close)
  }
  const Side = ({ p, i, which, by, v }) => html`<div class=${'side' + (by ? ' changed' : '')}><pre>${p[which] || html`<i>nothing</i>`}</pre>
    <button aria-pressed=${choice(p, it.choices[i]) === which} aria-label=${`Take these lines of ${side(v)}`} onClick=${() => pick(i, which)}>Take these</button></div>`
  return html`<div class="merge">
    <div class="sides heads"><h4>${side(mine)}</h4><h4>${side(theirs)}</h4></div>
    ${parts.map((p, i) => p.by_mine || p.by_theirs ? html`<div key=${i} class="sides">
      <${Side} p=${p} i=${i} which="mine" by=${p.by_mine} v=${mine} /><${Side} p=${p} i=${i} which="theirs" by=${p.by_theirs} v=${theirs} />
      <button class="both" aria-pressed=${it.choices[i] === 'both'} onClick=${() => pick(i, 'both')}>Take both, one after the other</button></div>`
      : html`<${Equal} key=${i} text=${p.mine} />`)}
    <label>The merged file${base ? ', with what only one side has changed' : ''}:
      <textarea rows=${Math.min(20, text.split('\n').length + 1)} spellcheck="false" value=${text} onInput=${e => setIt({ ...it, edited: e.target.value })}></textarea></label>
    <p>${open > 0 ? html`<span role="status">${count(open, 'place', 'places')} that both have changed: choose above, or edit the text.</span>`
      : html`<${Do} class="main" act=${save}>Save the merged file<//>`} <button onClick=${close}>Not now</button></p></div>`
}
