// Numbers, times and names as the page writes them.

export const count = (n, one, many = one + 's') => `${n.toLocaleString()} ${n === 1 ? one : many}`

// fromEarlier is what follows the notice of a restore for a time, if some versions of that time were thinned.
export const fromEarlier = done => done?.earlier
  ? ` ${count(done.earlier, 'file')} came from an earlier time, the last from which a version is kept.` : ''

export function size(n) {
  let unit = 0
  for (; n >= 1024 && unit < 4; unit++) n /= 1024
  return `${unit && n < 10 ? n.toFixed(1) : Math.round(n)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][unit]}`
}

export const day = text => new Date(text).toLocaleDateString([], { dateStyle: 'medium' })

export function when(text) {
  const t = new Date(text)
  const time = t.toLocaleTimeString([], { timeStyle: 'medium' })
  return t.toDateString() === new Date().toDateString() ? time : `${day(t)}, ${time}`
}

export const duration = s => s < 90 ? `${Math.ceil(s)} s` : s < 5400 ? `${Math.round(s / 60)} min` : `${Math.round(s / 3600)} h`

// properNames has the names of the machines and folders, which keep their case.
export const properNames = new Set()

// sentence makes a sentence of a daemon's message. It leaves the case alone if the first word may be a name.
export const sentence = text => text ? text.replace(/^[a-z]+(?= )/, word => properNames.has(word) ? word : word[0].toUpperCase() + word.slice(1)).replace(/[^.?!]$/, '$&.') : ''

// visible spells out control and direction characters, so that a name cannot hide or reverse its parts.
export const visible = text => text.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, c => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`)

// some lists the first few names.
export const some = (names, most = 4) => names.length > most + 1 ? `${names.slice(0, most).join(', ')} and ${names.length - most} more` : names.join(', ')

export const baseName = path => visible(path.replace(isWindows(path) ? /.*\\(?=.)/s : /.*\/(?=.)/s, ''))

// byName sorts things with a name, and so "2" before "10".
const collator = new Intl.Collator([], { numeric: true })
export const byName = (a, b) => collator.compare(a.name, b.name)

// author names the machine that wrote a version of a conflict.
export const author = v => v.here ? 'This machine' : visible(v.name || v.node)

// edited is when a version of a conflict was last modified. Its time is when it was synced, which may be much later.
export const edited = v => v.mtime || v.time

// whose is author within a sentence, and side the heading of a version.
export const whose = v => v.here ? 'this machine' : author(v)
export const side = v => `${author(v)}, ${when(edited(v))}`

// pattern returns the ignore pattern that matches one path alone.
export const pattern = path => '/' + path.replace(/[\\*?[\] {,"'`“‘„«\u00a0\u200b]/g, '\\$&')

export const lines = text => text.split('\n').filter(line => line.trim())

// isWindows reports whether a path starts with a drive letter or a share.
export const isWindows = path => /^([A-Za-z]:|\\\\)/.test(path)
