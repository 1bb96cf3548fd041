// The warning that a machine which is about to be removed has the last copy of some files.
import { get, manage } from './api.js'
import { html, open, useLoad, Form, Icon, Pending } from './parts.js'

export const LastCopies = ({ of, label }) => of && html`<p class="note warn" role="alert"><${Icon} name="warn" />
  <span>${label && html`<b>${label}: </b>`}${of.warning}</span></p>`

function Question({ folder, node = '', title, text, yes, close }) {
  const found = useLoad(() => get(manage, 'last-copies', { path: folder.path, node }), [])
  return html`<${Form} title=${title} submit=${(found.data || found.error) && yes} danger close=${close} act=${() => close(true)}>
    <p>${text}</p><${Pending} of=${found} /><${LastCopies} of=${found.data?.last_copies} /><//>`
}

// askToRemove returns true if the user confirms that a node leaves a folder. Without a node, it is this machine's.
export const askToRemove = question => open(Question, question)
