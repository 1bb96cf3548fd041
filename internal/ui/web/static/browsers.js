// The browsers that are signed in to this machine's page.
import { get, manage, post } from './api.js'
import { html, useLoad, useTick, Button, Icon, Pending } from './parts.js'
import { token } from './signin.js'
import { day, when } from './words.js'

// What a User-Agent contains, and what that means. The first match counts.
const programs = { Firefox: 'Firefox', Edg: 'Edge', Chrome: 'Chrome', Safari: 'Safari' }
const systems = { Android: 'Android', iPhone: 'iOS', Windows: 'Windows', Mac: 'macOS', FreeBSD: 'FreeBSD', Linux: 'Linux' }

function nameOf({ agent }) {
  const find = names => names[Object.keys(names).find(word => agent.includes(word))]
  return [find(programs) || 'A browser', find(systems)].filter(Boolean).join(' on ')
}

const question = title => ({ title, text: 'To sign in again, run resonate web on this machine, and open its link.', yes: 'Sign out', danger: true })

function Browser({ browser }) {
  const own = token.startsWith(browser.id + '.'), name = own ? 'this browser' : nameOf(browser)
  return html`<li><span class="quiet"><${Icon} name="machine" /></span>
    <span class="text">${nameOf(browser)} ${own && html`<span class="pill busy">This browser</span>`}<br />
      <small>Signed in ${when(browser.since)} · expires ${day(browser.until)}</small></span>
    <div class="actions"><${Button} class="plain danger" aria-label=${'Sign out ' + name} confirm=${question(`Sign out ${name}?`)}
      act=${() => post(manage, 'sign-out', { id: browser.id })}>Sign out<//></div></li>`
}

export function Browsers() {
  const list = useLoad(() => get(manage, 'browsers'), [], useTick())
  return html`<section id="browsers" class="apart" aria-labelledby="browsers-title"><div class="bar"><h2 id="browsers-title">Signed-in browsers</h2>
      ${list.data?.length > 1 && html`<${Button} confirm=${question('Sign out all browsers?')} act=${() => post(manage, 'sign-out-all')}>Sign out all<//>`}</div>
    <${Pending} of=${list} />${list.data && html`<ul class="card rows lines">${list.data.map(b => html`<${Browser} key=${b.id} browser=${b} />`)}</ul>`}</section>`
}
