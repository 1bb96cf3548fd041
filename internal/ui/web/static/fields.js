// The fields for settings. Each takes the values, written as on the command line, and a function that changes some.
import { useState } from './vendor/hooks.mjs'
import { html, Choice, Field } from './parts.js'

const bytes = { kB: 1e3, KB: 1e3, MB: 1e6, GB: 1e9, TB: 1e12, K: 2 ** 10, M: 2 ** 20, G: 2 ** 30, T: 2 ** 40, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 }
const seconds = { d: 86400, h: 3600, m: 60, s: 1 }

// A scale has the worth of each suffix, and the units to choose from, the smallest first.
const rate = { worth: bytes, units: { KiB: 'KiB/s', MiB: 'MiB/s' } }
const space = { worth: bytes, units: { MiB: 'MiB', GiB: 'GiB' } }
const age = { worth: seconds, units: { h: 'hours', d: 'days' }, write: (n, unit) => `${n * seconds[unit] / 3600}h` }

// read returns a value such as "2MB" or "1d12h" in the largest unit that it fills. Zero is no limit, and has no number.
function read(text, { worth, units }) {
  const total = [...text.matchAll(/([\d.]+) *([a-z]*)/gi)].reduce((sum, [, n, suffix]) => sum + n * (worth[suffix] || 1), 0)
  const names = Object.keys(units), unit = names.findLast(u => !total || total >= worth[u]) || names[0]
  return { number: total ? String(+(total / worth[unit]).toPrecision(4)) : '', unit }
}

// Amount is a number with its unit beside it.
function Amount({ label, hint, scale, value = '', set }) {
  const [shown, show] = useState(() => read(value, scale))
  const change = part => e => {
    const { number, unit } = { ...shown, [part]: e.target.value }
    show({ number, unit })
    set(+number ? scale.write?.(+number, unit) || +number + unit : '0')
  }
  return html`<div class="field"><span>${label}</span><div class="amount">
    <input type="number" min="0" step="any" aria-label=${label} placeholder="No limit" value=${shown.number} onInput=${change('number')} />
    <select aria-label=${'Unit: ' + label} value=${shown.unit} onChange=${change('unit')}>
      ${Object.entries(scale.units).map(([unit, text]) => html`<option value=${unit}>${text}</option>`)}</select></div>${hint && html`<small>${hint}</small>`}</div>`
}

const bind = ({ values, set }, key) => ({ value: values[key], set: value => set({ [key]: value }) })

// useValues returns the properties of these fields. changed has the values that the user has edited.
export function useValues(stored) {
  const [changed, setChanged] = useState({})
  return { values: { ...stored, ...changed }, changed, set: more => setChanged(now => ({ ...now, ...more })) }
}

export const Text = ({ of, name, ...rest }) => html`<${Field} ...${rest} value=${of.values[name]} onInput=${e => of.set({ [name]: e.target.value })} />`

const directions = { both: 'Send and receive', send: 'Send only', receive: 'Receive only' }
const directionHints = {
  both: 'Changes here and on other machines are synced.', send: 'Changes from other machines are not applied here.',
  receive: 'For a backup: changes made here are not sent.',
}

export const Direction = of => html`<${Choice} label="Direction" options=${directions} hint=${directionHints[of.values.mode]} ...${bind(of, 'mode')} />`

export const HistoryLimits = of => html`<div class="pair"><${Amount} label="Keep old versions for" scale=${age} ...${bind(of, 'history-age')} />
  <${Amount} label="Size of the history" scale=${space} ...${bind(of, 'history-size')} /></div>`

const storages = { plain: 'Store all files', mounted: 'Store all files, and mount the folder', lazy: 'Download files on demand' }

// Storage sets files on demand, and the mount that they need. path is the folder's, if it is known.
export function Storage({ path, ...of }) {
  const { mount, lazy } = of.values, [first] = useState(mount || 'auto')
  const value = lazy === 'true' ? 'lazy' : mount ? 'mounted' : 'plain'
  const at = mount !== 'auto' ? mount : path ? path + '-resonate' : 'a directory beside the folder, whose name ends in -resonate'
  const hint = { mounted: `Files are locked while you edit them in ${at}.`, lazy: `Open the files in ${at}. Another machine must store them all.` }[value]
  const set = choice => of.set({ mount: choice === 'plain' ? '' : first, lazy: String(choice === 'lazy') })
  return html`<${Choice} label="Files on this machine" options=${storages} hint=${hint} value=${value} set=${set} />
    ${value === 'lazy' && html`<${Amount} label="Space for downloaded files" scale=${space} ...${bind(of, 'cache-size')} />`}`
}

export const Network = of => html`<div class="pair"><${Amount} label="Upload limit" scale=${rate} ...${bind(of, 'max-send')} />
    <${Amount} label="Download limit" scale=${rate} ...${bind(of, 'max-recv')} /></div>
  <${Text} of=${of} name="relay" label="Relay" placeholder="None" hint="The address that resonate relay prints. Machines that cannot reach each other connect through it." />`
