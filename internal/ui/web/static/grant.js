// What the user decides before a folder is shared: what the other machine may do, and whether .gitignore files count.
import { useState } from './vendor/hooks.mjs'
import { get, manage, post } from './api.js'
import { html, useLoad, Check, Pending } from './parts.js'
import { some, visible } from './words.js'

const rights = {
  full: 'The other machine can change and delete everything, read the history, and invite or remove machines.',
  'read-only': 'The other machine gets the current files, without their history, and can change nothing on your machines.',
}

export const Access = ({ value, set, disabled }) => html`<label class="field"><span>Access</span><select id="access" value=${value} disabled=${disabled} onChange=${e => set(e.target.value)}>
  <option value="full">Full member</option><option value="read-only">Read-only guest</option></select><small id="rights">${rights[value]}</small></label>`

// useGitignore asks whether the .gitignore files count, in those of the folders that are shared for the first time. The
// folders may be shared once it is ready, and apply has returned.
export function useGitignore(folders) {
  const [count, setCount] = useState(true), [applied, setApplied] = useState(0)
  const paths = folders.filter(f => f?.status && !f.status.folder.shared).map(f => f.path)
  const found = useLoad(() => Promise.all(paths.map(async path => ({ path, ...await get(manage, 'gitignore', { path }) }))), [paths, applied])
  const open = (found.data || []).filter(f => f.file)
  const apply = async () => {
    for (const { path } of open) await post(manage, 'gitignore', { path, count })
    if (open.length > 0) setApplied(applied + 1)
  }
  const question = open.length > 0 ? html`<${Check} id="gitignore" label="Leave out what .gitignore files list" checked=${count} onChange=${e => setCount(e.target.checked)}
    hint=${`Found ${some(open.map(f => visible(f.file)))}. The choice holds on all machines. Without it, files such as .env are sent too.`} />` : paths.length > 0 && html`<${Pending} of=${found} />`
  return { question, apply, ready: paths.length === 0 || !!found.data }
}
