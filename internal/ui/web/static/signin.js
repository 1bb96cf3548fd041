// Signing in. The Go package signin describes the key, the challenge and the token.

export let token = ''

export const authorization = () => ({ Authorization: 'Bearer ' + token })

export const hasSecret = () => /^#[^/]/.test(location.hash)

const bytes = text => new TextEncoder().encode(text)
const hex = buffer => Array.from(new Uint8Array(buffer), b => b.toString(16).padStart(2, '0')).join('')
const result = request => new Promise((done, fail) => Object.assign(request, { onsuccess: () => done(request.result), onerror: () => fail(request.error) }))

// stored runs a request on the browser's database, which can hold a key without revealing it.
async function stored(mode, request) {
  const opening = indexedDB.open('resonate')
  opening.onupgradeneeded = () => opening.result.createObjectStore('keys')
  const db = await result(opening)
  return result(request(db.transaction('keys', mode).objectStore('keys'))).finally(() => db.close())
}

async function remember({ id, key: text }) {
  const key = await crypto.subtle.importKey('raw', bytes(text), { name: 'HMAC', hash: 'SHA-256' }, false, ['sign'])
  await stored('readwrite', keys => keys.put({ id, key }, 'sign-in'))
}

async function tokenFor(challenge) {
  const { id, key } = await stored('readonly', keys => keys.get('sign-in'))
  return `${id}.${hex(await crypto.subtle.sign('HMAC', key, bytes(challenge)))}`
}

// enter gets the token: with the secret of a one-time link, or with the key that this browser got for one earlier. A
// browser that cannot store a key keeps the token, which is valid until the server exits.
export async function enter() {
  const challenge = await (await fetch('/challenge')).json()
  token = await tokenFor(challenge).catch(() => localStorage.getItem('resonate') || '')
  if (!hasSecret()) return
  const [, secret, place] = location.hash.match(/^#([^/]*)(.*)/) // a link may go on with a place on the page
  history.replaceState(null, '', location.pathname + (place && '#' + place))
  if (place) dispatchEvent(new HashChangeEvent('hashchange'))
  const answer = await fetch('/enter', { method: 'POST', body: secret, headers: authorization() })
  if (!answer.ok) return
  const grant = await answer.json()
  token = grant.token
  if (grant.key) await remember(grant).catch(() => localStorage.setItem('resonate', token))
}
