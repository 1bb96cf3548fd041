// Requests to the program that serves the page.
import { authorization } from './signin.js'

async function request(url, options = {}) {
  const answer = await fetch(url, { ...options, headers: { ...authorization(), ...options.headers } })
  if (answer.ok) return answer
  const said = await answer.json().catch(() => ({}))
  const message = [said.message || answer.statusText, said.remedy].filter(Boolean).join('; ')
  throw Object.assign(new Error(message), { refused: answer.status === 401, restore: said.restore })
}

// events yields lists of the events that have arrived on a stream, until it ends or signal aborts it.
export async function* events(url, signal) {
  const answer = await request(url, { signal })
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (;;) {
    const { value, done } = await reader.read()
    if (done) return
    const parts = (rest + value).split('\n\n')
    rest = parts.pop()
    yield parts.filter(e => e.startsWith('data: ')).map(e => JSON.parse(e.slice(6)))
  }
}

// A Name is a file's path. That is bytes, which need not be UTF-8, so it is kept percent-encoded.
export class Name {
  constructor(encoded = '') { this.encoded = encoded }

  // of returns the path in a field of a JSON object, which has the exact bytes beside it if they are not UTF-8.
  static of(it, field = 'path') {
    const bytes = it[field + '_base64']
    if (!bytes) return new Name(encodeURIComponent(it[field]).replaceAll('%2F', '/'))
    return new Name(Array.from(atob(bytes), c => c === '/' ? c : '%' + c.charCodeAt(0).toString(16).padStart(2, '0')).join(''))
  }

  get text() {
    const bytes = this.encoded.replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)))
    return new TextDecoder().decode(Uint8Array.from(bytes, c => c.charCodeAt(0)))
  }

  get base() { return this.text.replace(/.*\//s, '') }

  get parent() { return this.trail.at(-2) || new Name() }

  // below returns the text of the path from a directory above it.
  below(dir) { return this.text.slice(dir.text.length + !!dir.text) || this.base }

  // trail returns the path and the directories above it, the topmost first.
  get trail() { return this.encoded ? this.encoded.split('/').map((_, i, all) => new Name(all.slice(0, i + 1).join('/'))) : [] }
}

// form encodes an object. A value may be a Name, a list, or undefined.
const form = (fields = {}) => Object.entries(fields)
  .flatMap(([name, values]) => [values].flat().filter(v => v !== undefined).map(v => `${name}=${v instanceof Name ? v.encoded : encodeURIComponent(v)}`))
  .join('&')

// The first argument of these is a running folder, or manage.
export const manage = null
const url = (folder, call) => folder ? `/folder/${folder.key}/${call}` : `/manage/${call}`

export const get = async (folder, call, fields) => (await request(`${url(folder, call)}?${form(fields)}`)).json()
export const getBytes = async (folder, call, fields) => new Uint8Array(await (await request(`${url(folder, call)}?${form(fields)}`)).arrayBuffer())
export const post = async (folder, call, fields) => (await request(url(folder, call), {
  method: 'POST', body: form(fields), headers: { 'Content-Type': 'application/x-www-form-urlencoded' },
})).json()
export const upload = async (folder, call, fields, content) => (await request(`${url(folder, call)}?${form(fields)}`, {
  method: 'POST', body: content, headers: { 'Content-Type': 'application/octet-stream' },
})).json()

// download has the browser save a file or a version. It does not pass through the page, so it may have any size.
export async function download(folder, file) {
  const { url } = await post(folder, 'download', { path: Name.of(file), at: file.time, peer: file.peer })
  Object.assign(document.createElement('a'), { href: url, download: '' }).click()
}

export const machineLink = machine => `#/machine/${encodeURIComponent(machine.key)}`

// link returns the address of a tab of a folder on this page. route is its reverse.
export const link = (folder, tab = 'files', name = new Name()) => `#/${encodeURIComponent(folder.path)}/${tab}/${name.encoded}`

export function route() {
  const [start, path = '', tab = 'files', ...rest] = location.hash.split('/')
  return { path: start === '#' ? new Name(path).text : '', tab, name: new Name(rest.join('/')) }
}
