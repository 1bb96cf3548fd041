// Compares two versions of a text side by side, and merges them.
import { useState } from './vendor/hooks.mjs'
import { upload, Name } from './api.js'
import { html, useKeptOpen, Failure, Field, Form, Path } from './parts.js'
import { author, count, side, visible } from './words.js'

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

const asShown = text => text.replace(/\r\n?/g, '\n') // a text area has only \n

// afterTyping returns the texts of the parts once their whole has become value. What is new goes to the part in which the
// change begins.
function afterTyping(texts, value) {
  const old = texts.join(''), most = Math.min(old.length, value.length)
  let start = 0, tail = 0, end = 0
  while (start < most && old[start] === value[start]) start++
  while (tail < most - start && old.at(-1 - tail) === value.at(-1 - tail)) tail++
  const moved = at => at <= start ? at : Math.max(at, old.length - tail) + value.length - old.length
  return texts.map((text, i) => {
    const from = moved(end)
    end += text.length
    return value.slice(from, i === texts.length - 1 ? undefined : moved(end))
  })
}

// markersIn returns the lines of a text that are conflict markers, unless one of the versions has them too. Once all
// parts are decided, a line of equal signs is the user's, as under a heading.
function markersIn(text, parts, decided) {
  const marker = decided ? /<{7}|>{7}/ : /<{7}|>{7}|^={7}$/
  const own = new Set(['mine', 'theirs'].flatMap(which => asShown(parts.map(p => p[which]).join('')).split('\n')))
  return asShown(text).split('\n').filter(line => marker.test(line) && !own.has(line))
}

// Editor is the content of a dialog. Its children appear below the headings of the sides.
export function Editor({ folder, sides: { conflict, parts }, order, close, children }) {
  const [{ picks, typed, kept }, set] = useState({ picks: {} }) // typed has the text of each part, once the user has typed
  const versions = { mine: conflict.mine, theirs: conflict.copies[0] }
  const made = parts.map((p, i) => chosen(p, choice(p, picks[i]), order, versions))
  const whole = (typed ?? made).join('')
  const open = parts.filter((p, i) => !choice(p, picks[i])).length
  const markers = typed ? markersIn(whole, parts, open === 0) : []
  const undecided = typed ? markers.filter(line => line.includes('<<<<<<<')).length || Math.min(markers.length, 1) : open
  useKeptOpen(!!typed, () => set(now => ({ ...now, kept: 'You have edited the merged file. Save it, or press Cancel to discard your edits.' })))
  const choose = (i, which) => {
    const before = asShown(made[i]), after = asShown(chosen(parts[i], which, order, versions))
    if (typed && !typed[i].includes(before)) return set({ picks, typed, kept: 'You have edited these lines, so they stay as they are. Change them in the merged file.' })
    set({ picks: { ...picks, [i]: which }, typed: typed?.with(i, typed[i].replace(before, () => after)) })
  }
  const pick = (i, which, label, name) => html`<button type="button" aria-pressed=${choice(parts[i], picks[i]) === which} aria-label=${name}
    onClick=${() => choose(i, which)}>${label}</button>`
  const save = async () => {
    if (undecided && typed) throw new Error(`The merged file still has the conflict marker “${markers[0]}”. Choose the lines to keep, or remove the markers.`)
    if (undecided) throw new Error(`Both machines changed ${count(undecided, 'place')}. Choose the lines to keep, or edit the merged file.`)
    const text = typed && made.join('').includes('\r\n') ? whole.replaceAll('\n', '\r\n') : whole
    const { mine, theirs } = versions
    await upload(folder, 'v1/conflicts/merged', { path: Name.of(conflict), mine: mine.hash, copy: Name.of(theirs), theirs: theirs.hash }, text)
    close()
    return `Merged ${visible(conflict.path)}.`
  }
  return html`<${Form} title=${html`Merge <${Path} text=${conflict.path} />`} submit="Save the merged file" act=${save} close=${close}>
    <div class="merge"><div class="sides">${order.map(which => html`<h3>${side(versions[which])}</h3>`)}</div>${children}
      ${parts.map((p, i) => p.by_mine || p.by_theirs ? html`<div key=${i} class="sides">
        ${order.map(which => html`<div class=${p['by_' + which] ? 'side changed' : 'side'}><pre>${p[which] || html`<i>no lines</i>`}</pre>
          ${pick(i, which, 'Use these lines', `Use these lines from ${author(versions[which])}`)}</div>`)}
        ${pick(i, 'both', 'Use both')}</div>` : html`<${Equal} key=${i} text=${p.mine} />`)}</div>
    <${Field} label="Merged file" rows="8" value=${whole} onInput=${e => set({ picks, typed: afterTyping(typed ?? made.map(asShown), e.target.value) })}
      hint=${undecided ? `${count(undecided, 'place')} left to decide.` : 'Both versions move to the history when you save.'} />
    <${Failure} error=${kept} /><//>`
}
