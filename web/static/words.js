// How things are called for people.

export const count = (n, one, many) => `${n.toLocaleString()} ${n === 1 ? one : many}`

export function size(n) {
  let unit = 0
  for (; n >= 1024 && unit < 4; unit++) n /= 1024
  return `${unit && n < 10 ? n.toFixed(1) : Math.round(n)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][unit]}`
}

export function when(text) {
  const t = new Date(text)
  const time = t.toLocaleTimeString([], { hour: '2-digit', minute: '2-digit', second: '2-digit' })
  return t.toDateString() === new Date().toDateString() ? time : `${t.toLocaleDateString([], { day: 'numeric', month: 'short', year: 'numeric' })}, ${time}`
}

// short is the last name in a path; the folder's whole path is in its card.
export const short = folder => folder.status.folder.path.replace(/.*\/(?=.)/, '')

// behind tells what a peer lacks, or what this machine lacks of it.
export const work = w => `${count(w.files, 'file', 'files')} (${size(w.bytes)})`

// edited is when a version of a conflict was last modified. Its time is when it was synced, which may be much later.
export const edited = v => when(v.mtime || v.time)

export const side = v => `${v.name || v.node}, ${edited(v)}`

export const resource = l => l.resource.replace(/^tree:$/, 'the whole folder').replace(/^tree:(.*)$/, '$1/').replace(/^path:/, '').replace(/^name:/, '')
