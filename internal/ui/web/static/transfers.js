// The files that are on their way to or from this machine, and the changes that wait.
import { useRef } from './vendor/hooks.mjs'
import { html, Icon, Path } from './parts.js'
import { count, duration, size, visible } from './words.js'

const measured = 20_000 // ms over which the rate of a file is taken

// useSecondsLeft estimates the time left from the recent readings of a transfer. It is 0 while that is unknown.
function useSecondsLeft({ bytes, size }, now) {
  const readings = useRef([]).current
  if (bytes < readings.at(-1)?.bytes) readings.length = 0 // it has started again
  if (bytes > 0 && bytes !== readings.at(-1)?.bytes) readings.push({ bytes, at: now })
  while (readings.length > 2 && now - readings[1].at > measured) readings.shift()
  return readings.length > 1 && now - readings[0].at > 1500 ? (size - bytes) / (bytes - readings[0].bytes) * (now - readings[0].at) / 1000 : 0
}

function Transfer({ file, arrived }) {
  const left = useSecondsLeft(file, arrived), verb = file.sending ? 'Sending' : 'Receiving'
  return html`<li><span class=${file.sending ? 'up' : 'down'} title=${verb}><${Icon} name=${file.sending ? 'up' : 'download'} /></span>
    <span class="short" title=${file.path}><${Path} text=${file.path} /></span>
    <progress value=${file.bytes / (file.size || 1)} aria-label=${`${verb} ${file.path}`} />
    <small>${file.files > 1 && `${count(file.files, 'file')}, `}${file.bytes > 0 && `${size(file.bytes)} of `}${size(file.size)}${left > 0 && `, ${duration(left)} left`}</small></li>`
}

export const Transfers = ({ folder: { status, arrived } }) => status?.transfers && !status.paused &&
  html`<ul id="transfers" class="card" aria-label="Files on their way">${status.transfers.map(file => html`<${Transfer} key=${file.path} file=${file} arrived=${arrived} />`)}</ul>`

const Wait = ({ wait: w }) => html`<li><${Path} text=${w.path} />${w.count > 1 && ` and ${(w.count - 1).toLocaleString()} more`}${w.machine && html` on <bdi>${visible(w.machine)}</bdi>`}:
  ${' ' + visible(w.cause)}</li>`

export const Waits = ({ folder: { status } }) => status?.waits && !status.paused &&
  html`<ul id="waits" class="bullets quiet" aria-label="Changes that wait">${status.waits.map(w => html`<${Wait} key=${w.path + w.node_id} wait=${w} />`)}</ul>`
