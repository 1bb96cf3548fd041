// Compares two versions of a text side by side, and merges them.
import { useState } from './vendor/hooks.mjs'
import { get, upload, Name } from './api.js'
import { html, useLoad, Field, Form, Path, Pending } from './parts.js'
import { author, count, edited, visible, when } from './words.js'

const side = v => `${author(v)}, ${when(edited(v))}`

// choice is the side that a part takes: the user's choice, or the only side that has changed it. '' is undecided.
const choice = (p, picked) => picked || (p.by_mine && p.by_theirs ? '' : p.by_theirs ? 'theirs' : 'mine')

// chosen is the text that a part becomes. An undecided part gets git's conflict markers.
function chosen(p, which, [left, right], versions) {
  const line = text => text && !text.endsWith('\n') ? text + '\n' : text
  if (which === 'both') return line(p[left]) + p[right]
  return which ? p[which] : `<<<<<<< ${side(versions[left])}\n${line(p[left])}=======\n${line(p[right])}>>>>>>> ${side(versions[right])}\n`
}

const context = 3 // unchanged lines that are shown around a change

function Equal({ text }) {
  const lines = text.split('\n')
  if (lines.length <= 2 * context + 2) return html`<pre class="quiet">${text}</pre>`
  return html`<pre class="quiet">${lines.slice(0, context).join('\n')}</pre>
    <details><summary>${lines.length - 1 - 2 * context} unchanged lines</summary><pre class="quiet">${lines.slice(context, -context - 1).join('\n')}</pre></details>
    <pre class="quiet">${lines.slice(-context - 1).join('\n')}</pre>`
}

function Editor({ folder, sides: { conflict, parts }, order, close }) {
  const [{ picks, typed }, set] = useState({ picks: {} })
  const versions = { mine: conflict.mine, theirs: conflict.copies[0] }
  const made = parts.map((p, i) => chosen(p, choice(p, picks[i]), order, versions)).join('')
  const undecided = typed === undefined ? parts.filter((p, i) => !choice(p, picks[i])).length : 0
  const pick = (i, which, label, name) => html`<button type="button" aria-pressed=${choice(parts[i], picks[i]) === which} aria-label=${name}
    onClick=${() => set({ picks: { ...picks, [i]: which } })}>${label}</button>`
  const save = async () => {
    if (undecided) throw new Error(`Both machines changed ${count(undecided, 'place')}. Choose the lines to keep, or edit the merged file.`)
    const text = typed === undefined ? made : made.includes('\r\n') ? typed.replace(/\r?\n/g, '\r\n') : typed // a text area has only \n
    const { mine, theirs } = versions
    await upload(folder, 'v1/conflicts/merged', { path: Name.of(conflict), mine: mine.hash, copy: Name.of(theirs), theirs: theirs.hash }, text)
    close()
    return `Merged ${visible(conflict.path)}.`
  }
  return html`<${Form} title=${html`Merge <${Path} text=${conflict.path} />`} submit="Save the merged file" act=${save} close=${close}>
    <div class="merge"><div class="sides">${order.map(which => html`<h3>${side(versions[which])}</h3>`)}</div>
      ${parts.map((p, i) => p.by_mine || p.by_theirs ? html`<div key=${i} class="sides">
        ${order.map(which => html`<div class=${p['by_' + which] ? 'side changed' : 'side'}><pre>${p[which] || html`<i>no lines</i>`}</pre>
          ${pick(i, which, 'Use these lines', `Use these lines from ${author(versions[which])}`)}</div>`)}
        ${pick(i, 'both', 'Use both')}</div>` : html`<${Equal} key=${i} text=${p.mine} />`)}</div>
    <${Field} label="Merged file" rows="8" value=${typed ?? made} onInput=${e => set({ picks, typed: e.target.value })}
      hint=${undecided ? `${count(undecided, 'place')} left to decide.` : 'Both versions move to the history when you save.'} /><//>`
}

// Merge is a dialog. With flipped, the conflict copy is on the left.
export function Merge({ folder, copy, flipped, close }) {
  const sides = useLoad(() => get(folder, 'merge', { path: Name.of(copy) }), [])
  return html`<div class="large">${sides.data ? html`<${Editor} folder=${folder} sides=${sides.data} order=${flipped ? ['theirs', 'mine'] : ['mine', 'theirs']} close=${close} />`
    : html`<${Form} title="Merge" close=${close}><${Pending} of=${sides} /><//>`}</div>`
}
