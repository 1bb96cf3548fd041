// Edits the ignore rules of a folder, with a preview of the paths that they match.
import { get, post } from './api.js'
import { useDraft } from './drafts.js'
import { html, useLoad, Button, Field, Form, Icon, Note, Path, Pending } from './parts.js'
import { limit, may } from './state.js'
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

// fieldsOf returns the form's fields for some rules. Each text has a second field with the text that its edit began from.
function fieldsOf(rules) {
  const own = rules.own.map(p => p + '\n').join('')
  return { shared: rules.shared, shared_was: rules.shared, own, own_was: own }
}

// afterSaving returns the fields that were saved, but keeps a text that was changed after it had been sent. That is an
// edit of the sent text, so the next save does not undo what was changed elsewhere.
function afterSaving(now, sent, saved) {
  const next = { ...saved }
  for (const name of ['shared', 'own'].filter(name => now[name] !== sent[name])) {
    next[name] = now[name]
    if (saved[name] !== sent[name] + '\n') next[name + '_was'] = sent[name] // saving ends the last line
  }
  return next
}

const isEdited = fields => fields.shared !== fields.shared_was || fields.own !== fields.own_was

export function Ignore({ folder }) {
  const rules = useLoad(() => get(folder, 'rules'), [])
  const [draft, setDraft] = useDraft('rules ' + folder.path, undefined, isEdited)
  if (!rules.data) return html`<${Pending} of=${rules} />`
  const fields = draft ?? fieldsOf(rules.data)
  const edit = name => ({ target: { value } }) => setDraft(now => ({ ...(now ?? fields), [name]: value }))
  const save = async () => {
    const { overridden } = await post(folder, 'rules', fields)
    const saved = fieldsOf(await get(folder, 'rules'))
    setDraft(now => afterSaving(now ?? fields, fields, saved))
    if (overridden.length) throw new Error(`The rules are saved, but ${visible(overridden.join('; '))}. Change that rule.`)
    return 'Saved the ignore rules.'
  }
  return html`<div class="columns even"><div class="card"><${Form} title="Rules" submit="Save the rules" act=${save}>
      <p class="quiet">One pattern per line, as in .gitignore: <code>*.log</code> at any depth, <code>build/</code> for directories,${' '}
        <code>/notes.txt</code> only at the top, <code>!keep.log</code> for an exception.</p>
      <${Field} label="On all machines" rows="7" value=${fields.shared} readonly=${!may(folder).change} onInput=${edit('shared')}
        hint=${may(folder).change ? 'Saved as .resonateignore in the folder, and synced.' : `${limit(folder)} Change these on another machine.`} />
      <${Field} label="On this machine only" rows="4" value=${fields.own} onInput=${edit('own')} hint="The later line wins. These take precedence over the rules for all machines." />
      ${isEdited(fields) && html`<div class="actions"><span class="quiet">Your edits are not saved yet.</span>
        <${Button} class="plain" confirm=${{ title: 'Discard your edits?', text: 'The saved rules stay as they are.', yes: 'Discard my edits', danger: true }}
          act=${async () => setDraft(fieldsOf(await get(folder, 'rules')))}>Discard…<//></div>`}<//></div>
    <${Preview} folder=${folder} fields=${fields} /></div>`
}
