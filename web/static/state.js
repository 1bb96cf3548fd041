// Derives what the page shows from the daemons' reports: the states of folders and machines, and the problems.
import { count, duration, host, sentence, size, visible, when } from './words.js'

// A state has a word and a tone: good, busy, idle, warn or bad.
const state = (word, tone, detail = '') => ({ word, tone, detail })

const work = w => `${count(w.files, 'file')} (${size(w.bytes)})`

export function folderState(f) {
  if (!f.status) return f.stopped ? state('Stopped', 'warn', 'Changes are not synced until you start it.') : state('Loading…', 'idle')
  const st = f.status
  if (st.paused) return state('Paused', 'idle', `Paused ${st.paused.until ? 'until ' + when(st.paused.until) : 'since ' + when(st.paused.since)}.`)
  return {
    'in sync': state('In sync', 'good'),
    syncing: state('Syncing', 'busy'),
    scanning: state('Scanning', 'busy'),
    alone: state('Not shared', 'idle', 'No other machine has this folder yet.'),
    'no peer connected': state('Not connected', 'idle', 'It syncs when another machine connects.'),
    held: state('Needs approval', 'warn'),
    waiting: state('Waiting', 'warn', st.blocked ? '' : 'Some changes are waiting for a lock.'),
    forgotten: state('Removed', 'bad'),
  }[st.state] || state('Failed', 'bad')
}

// progress describes the long work of a folder, if there is any. Its share is undefined while the total is unknown.
export function progress(f) {
  const p = f.status?.progress
  if (!p || f.status.paused) return null
  const verb = { scan: 'Scanning', receive: 'Receiving', send: 'Sending', check: 'Checking' }[p.what] || 'Reading'
  const files = p.files_total ? `${p.files.toLocaleString()} of ${count(p.files_total, 'file')}` : count(p.files, 'file')
  const share = p.bytes_total ? p.bytes / p.bytes_total : p.files_total ? p.files / p.files_total : undefined
  return { share, text: `${verb} ${files}${p.seconds_left > 0 ? `, ${duration(p.seconds_left)} left` : ''}` }
}

export function peerState(f, peer) {
  if (f.status.paused) return state('Paused', 'idle', 'Waiting until you resume.')
  if (peer.paused) return state('Paused', 'idle', 'The folder is paused on that machine.')
  if (peer.state === 'refused') return state('Refused', 'bad', sentence(peer.error))
  if (peer.state === 'connecting') return state('Connecting', 'idle')
  if (peer.state !== 'connected') return state('Offline', 'idle', `Offline since ${when(peer.since)}.`)
  if (peer.in_sync) return state('In sync', 'good')
  const left = [peer.to_send.files > 0 && `${work(peer.to_send)} to send`, peer.to_receive.files > 0 && `${work(peer.to_receive)} to receive`]
  return state('Syncing', 'busy', left.filter(Boolean).join(', '))
}

// route says which way a peer is connected, or '' if it is not.
export const route = peer => ({ direct: 'direct', punched: 'direct through NAT', relay: 'through the relay' })[peer?.route] || ''

export const peerName = peer => peer.name ? host(peer.name) : peer.address || peer.id.slice(0, 7)

// sum adds up the transfer rates of folders.
export const sum = folders => Array.from({ length: 60 }, (_, i) => [0, 1].map(way => folders.reduce((n, f) => n + (f.rates?.[i][way] || 0), 0)))

const urgency = ['bad', 'warn', 'busy', 'good', 'idle']

// machines groups the peers of all folders by machine.
export function machines(folders) {
  const shares = folders.flatMap(folder => (folder.status?.peers || []).map(peer => ({ folder, peer, state: peerState(folder, peer) })))
  return groups(shares, s => peerName(s.peer)).map(shares => ({
    name: peerName(shares[0].peer),
    shares,
    state: shares.map(s => s.state).sort((a, b) => urgency.indexOf(a.tone) - urgency.indexOf(b.tone))[0],
    rates: sum([...new Set(shares.filter(s => s.peer.state === 'connected').map(s => s.folder))]),
  })).sort((a, b) => a.name.localeCompare(b.name))
}

function groups(list, keyOf) {
  const by = new Map()
  for (const it of list) by.set(keyOf(it), [...(by.get(keyOf(it)) || []), it])
  return [...by.values()]
}

// problemsOf lists the problems of a running folder, one for each cause.
function problemsOf(folder) {
  const st = folder.status, list = []
  const add = (kind, tone, title, more) => list.push({ kind, tone, title, folders: [folder], ...more })
  if (st.state.startsWith('stopped')) add('other', 'bad', 'Syncing has failed', { cause: st.state.replace(/^stopped: /, '') })
  if (st.state === 'forgotten') add('other', 'bad', 'Another machine has removed this one', { cause: 'Remove the folder here, and join it again.' })
  const held = groups(st.held, h => h.cause)
  for (const paths of held) {
    const more = held.length === 1 ? st.held_more : 0
    const what = paths.every(h => h.kind === 'deleted') ? 'deletion' : 'change'
    add('held', 'warn', count(paths.length + more, what + ' needs', what + 's need') + ' approval', { cause: paths[0].cause, paths, more })
  }
  if (st.conflicts) add('conflicts', 'warn', count(st.conflicts, 'file has a conflict', 'files have conflicts'))
  const unsynced = groups(st.problems, p => p.cause.replaceAll(p.path, ''))
  for (const paths of unsynced) {
    const more = unsynced.length === 1 ? st.problems_more : 0
    add('paths', 'bad', count(paths.length + more, 'path') + ' cannot be synced', { cause: paths[0].cause, remedy: paths[0].remedy, paths, more })
  }
  if (unsynced.length > 1 && st.problems_more) add('other', 'bad', count(st.problems_more, 'more path') + ' cannot be synced')
  if (st.watch.cause) add('other', 'warn', 'Changes are detected late', st.watch)
  if (st.paused) return list // the pause explains why peers and locks are unavailable
  if (st.relay?.error && !st.relay.connected) add('other', 'warn', `Cannot connect to the relay ${st.relay.address}`, { cause: st.relay.error })
  for (const peer of st.peers) {
    if (peerState(folder, peer).tone === 'bad') add('other', 'bad', `Cannot connect to ${peerName(peer)}`, { cause: peer.error })
  }
  // While a machine is offline, that is the cause, and the machine's card shows it.
  if (st.locks && st.peers.length > 0 && st.peers.every(p => p.state === 'connected' && Date.now() - new Date(p.since) > 15000)) {
    add('other', 'warn', 'Locks are unavailable', { cause: st.locks })
  }
  return list
}

// problems lists the problems of some folders. A cause that several folders share is listed once.
export function problems(folders) {
  const stopped = folders.filter(f => f.stopped)
  const all = folders.filter(f => f.status).flatMap(problemsOf)
  const keyOf = p => JSON.stringify(p.kind === 'other' ? [p.title, p.cause] : [p.kind, p.cause, p.folders[0].path])
  const list = groups(all, keyOf).map(same => ({ ...same[0], key: keyOf(same[0]), folders: same.flatMap(p => p.folders) }))
  if (stopped.length) list.unshift({ key: 'stopped', kind: 'stopped', tone: 'warn', title: count(stopped.length, 'folder is', 'folders are') + ' stopped', folders: stopped })
  return list
}

// offers lists the offers that some folders know of, each once.
export const offers = folders => groups(folders.flatMap(f => f.status?.offers || []), o => o.id + o.received).map(same => same[0])

// summary sums up all folders in the first screen's heading.
export function summary(folders, wrong) {
  const states = folders.map(folderState)
  const synced = states.filter(s => s.tone === 'good').length
  if (wrong) return state(count(wrong, 'thing needs', 'things need') + ' your attention', 'warn')
  if (folders.some(f => !f.status)) return state('Loading…', 'idle')
  if (states.some(s => s.tone === 'busy')) return state('Syncing…', 'busy')
  if (synced === folders.length) return state('Everything is in sync', 'good')
  if (states.some(s => s.tone === 'warn')) return state('Some changes are waiting', 'idle')
  return state('Nothing needs your attention', 'idle')
}

// version changes whenever the content of a folder does, or a peer catches up with it.
export const version = f => f.status.roots.state + f.status.peers.map(p => +p.in_sync).join('')

// merge combines the list of the user's folders with the reports of the running daemons.
export function merge(all, running) {
  const reported = running.map(f => ({ ...f, path: f.status.folder.path }))
  const silent = all.filter(it => !reported.some(f => f.path === it.path)).map(it => ({ path: it.path, stopped: !!it.start }))
  return [...reported, ...silent].map(f => ({ ...f, name: visible(f.path.replace(/.*\/(?=.)/s, '')) })).sort((a, b) => a.name.localeCompare(b.name) || a.path.localeCompare(b.path))
}
