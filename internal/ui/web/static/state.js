// Combines the server's events for display. The server makes all verdicts: a level, a label, and maybe a detail.
import { createContext } from './vendor/preact.mjs'
import { baseName, byName, count, duration, properNames, sentence, size, visible, when } from './words.js'

// Live has the latest result of withMachines, also for a dialog, whose properties do not change.
export const Live = createContext()

const work = w => `${count(w.files, 'file')} (${size(w.bytes)})`

// folderNote explains the verdict on a folder.
export function folderNote({ verdict, status, stopped }) {
  if (status?.paused) return `Paused ${status.paused.until ? 'until ' + when(status.paused.until) : 'since ' + when(status.paused.since)}.`
  return stopped ? 'A stop is temporary: the folder may start again with this machine. To keep it from syncing, pause or remove it.' : sentence(visible(verdict.detail || '')).replace(/(: resonate .*)\.$/, '$1') // a command has no full stop
}

// progress describes the long work of a folder, if there is any. Its share is undefined while the total is unknown.
export function progress(f) {
  const p = f.status?.progress
  if (!p || f.status.paused) return null
  const verb = { scan: 'Scanning', receive: 'Receiving', send: 'Sending', check: 'Checking', upload: 'Uploading' }[p.what] || 'Reading'
  const files = p.bytes_total && p.files_total <= 1 ? `${size(p.bytes)} of ${size(p.bytes_total)}`
    : p.files_total ? `${p.files.toLocaleString()} of ${count(p.files_total, 'file')}` : count(p.files, 'file')
  const share = p.bytes_total ? p.bytes / p.bytes_total : p.files_total ? p.files / p.files_total : undefined
  return { share, text: `${verb} ${files}${p.seconds_left > 0 ? `, ${duration(p.seconds_left)} left` : ''}` }
}

// peerNote explains the verdict on a peer. Year 1 means that the time is unknown.
export function peerNote({ detail, connected, peer }) {
  if (detail) return sentence(visible(detail)).replace(/\.$/, '')
  if (!connected) return peer.since.startsWith('0001') ? '' : `Last seen ${when(peer.since)}`
  return [peer.to_send.files > 0 && `${work(peer.to_send)} to send`, peer.to_receive.files > 0 && `${work(peer.to_receive)} to receive`].filter(Boolean).join(', ')
}

// route says which way a peer is connected, or '' if it is not.
export const route = peer => ({ direct: 'direct', punched: 'direct through NAT', relay: 'through the relay' })[peer?.route] || ''

// machineOf names the machine of a folder's node, which is given by its ID, or the start of that.
export function machineOf(folder, { id, name }) {
  const member = id && folder.members.find(m => m.id.startsWith(id))
  return member?.self ? 'this machine' : visible(member?.label || name || id || '')
}

// may returns the actions that a folder's daemon allows, as in control.FolderActions. A stopped folder allows none.
export const may = folder => folder.status?.actions ?? {}

// limit is the sentence that says why changes made here reach no other machine, or ''.
export const limit = folder => folder.verdict.role?.limit ?? ''

// sum adds up the transfer rates of folders.
export const sum = folders => Array.from({ length: 60 }, (_, i) => [0, 1].map(way => folders.reduce((n, f) => n + (f.rates?.[i][way] || 0), 0)))

// offers lists the offers that some folders know of, each once.
export const offers = folders => [...new Map(folders.flatMap(f => f.status?.offers || []).map(o => [o.id + o.received, o])).values()]

// version changes whenever the content of a folder does, or a peer catches up with it.
export const version = f => f.status.roots.state + f.status.peers.map(p => +p.in_sync).join('')

// merge combines the report and the list of all folders with the state of the running daemons. In its result, problems and
// machines refer to folders instead of their paths.
export function merge(report, all, running) {
  const folders = report.folders.map(({ path, ...verdict }) => {
    const daemon = verdict.running && running.find(f => f.status.folder.path === path)
    const witness = all.some(f => f.path === path && f.witness)
    return { ...daemon, path, verdict, witness, stopped: verdict.state === 'no daemon', name: baseName(path) }
  }).sort((a, b) => byName(a, b) || a.path.localeCompare(b.path))
  const at = path => folders.find(f => f.path === path)
  const linked = problems => problems.map(p => ({ ...p, key: JSON.stringify([p.kind, p.cause, p.title.replace(/^[\d,]+ /, ''), p.folders[0]]), folders: p.folders.map(at).filter(Boolean) }))
  for (const f of folders) f.problems = linked(f.verdict.problems)
  const machines = report.machines.map(m => ({ ...m, shares: m.shares.map(s => ({ ...s, folder: at(s.folder) })) }))
  return { ...report, folders, machines, problems: linked(report.problems) }
}

const notConnected = { level: 'idle', label: 'Not connected', shares: [] }

// withMachines adds what is stored about this machine and the paired ones to a result of merge. A machine's shares are
// the verdicts on the running folders; its folders include the stopped ones.
export function withMachines(report, { name = '', version = '', home, failure, machines: paired = [] } = {}) {
  const unjudged = paired.filter(p => !report.machines.some(m => m.id === p.id)).map(p => ({ ...notConnected, id: p.id }))
  const machines = [...report.machines, ...unjudged].map(m => {
    const stored = paired.find(p => p.id === m.id)
    const paths = new Set([...m.shares.map(s => s.folder.path), ...(stored?.folders || []).map(s => s.folder)])
    return { ...m, stored, guest: stored ? stored.guest : m.guest, key: m.id || m.name, name: visible(stored?.name || m.name), folders: report.folders.filter(f => paths.has(f.path)) }
  }).sort(byName)
  for (const it of [{ name }, ...machines, ...report.folders]) properNames.add(it.name)
  return { ...report, machines, name: visible(name), version, home, failure }
}

// lacking lists the running folders that a machine neither has nor was offered, if it can be offered any.
export const lacking = (live, machine) => live.folders.filter(f => may(f).share && !f.witness && machine.stored?.actions?.offer && !machine.folders.includes(f) &&
  !f.status.offers?.some(o => !o.received && o.state !== 'declined' && o.machine_id === machine.id))

// wasRemoved reports whether a machine was removed from a folder. Offering all folders leaves such a one out.
export const wasRemoved = (machine, folder) => !!machine.stored?.removed_from?.includes(folder.path)
