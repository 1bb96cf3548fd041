// Edits the ignore rules of a folder, with a preview of the paths that they match.
import { useState } from './vendor/hooks.mjs'
import { get, post } from './api.js'
import { html, useLoad, Field, Form, Icon, Note, Path, Pending } from './parts.js'
import { count, visible } from './words.js'

const Group = ({ title, tone, group }) => group.count > 0 && html`<h3 class=${tone}>${title}: ${group.count.toLocaleString()}</h3>
  <ul class="matches">${group.first.map(m => html`<li key=${m.path}><${Icon} name=${m.dir ? 'folder' : 'file'} /><${Path} text=${m.path + (m.dir ? '/' : '')} /><code>${m.pattern}</code></li>`)}
    ${group.count > group.first.length && html`<li class="quiet">and ${(group.count - group.first.length).toLocaleString()} more</li>`}</ul>`

function Preview({ folder, fields }) {
  const preview = useLoad(() => post(folder, 'rules/preview', fields), [fields])
  const p = preview.data
  return html`<div id="preview" class="card" aria-live="polite"><h2>Preview</h2><${Pending} of=${preview} />
    ${p && html`<${Group} title="Will be ignored" tone="busy" group=${p.ignored} /><${Group} title="Will be synced again" tone="warn" group=${p.included} />
      <${Group} title="Ignored" group=${p.unchanged} />
      ${p.ignored.count + p.included.count + p.unchanged.count === 0 && html`<p class="quiet">No file on this machine matches these rules.</p>`}
      ${p.ignored.count > 0 && html`<${Note}>Ignoring deletes nothing. Files that other machines already have stay there.<//>`}
      ${p.partial && html`<${Note}>The folder is large, so the preview covers only the first ${count(p.checked, 'path')}.<//>`}`}</div>`
}

export function Ignore({ folder }) {
  const [saves, setSaves] = useState(0)
  const rules = useLoad(() => get(folder, 'rules'), [saves])
  const [draft, setDraft] = useState({})
  if (!rules.data) return html`<${Pending} of=${rules} />`
  const was = { shared: rules.data.shared, own: rules.data.own.map(p => p + '\n').join('') }
  const edits = draft.of === rules.data ? draft.edits : {}
  const fields = { ...was, ...edits, shared_was: was.shared, own_was: was.own }
  const edit = name => e => setDraft({ of: rules.data, edits: { ...edits, [name]: e.target.value } })
  const save = async () => {
    const { overridden } = await post(folder, 'rules', fields)
    setSaves(saves + 1)
    if (overridden.length) throw new Error(`The rules are saved, but ${visible(overridden.join('; '))}. Change that rule.`)
    return 'Saved the ignore rules.'
  }
  return html`<div class="columns even"><div class="card"><${Form} title="Rules" submit="Save the rules" act=${save}>
      <p class="quiet">One pattern per line, as in .gitignore: <code>*.log</code> at any depth, <code>build/</code> for directories,${' '}
        <code>/notes.txt</code> only at the top, <code>!keep.log</code> for an exception.</p>
      <${Field} label="On all machines" rows="7" value=${fields.shared} onInput=${edit('shared')} hint="Saved as .resonateignore in the folder, and synced." />
      <${Field} label="On this machine only" rows="4" value=${fields.own} onInput=${edit('own')} hint="The later line wins. These take precedence over the rules for all machines." /><//></div>
    <${Preview} folder=${folder} fields=${fields} /></div>`
}
