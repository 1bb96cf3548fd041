// What merging a directory with another machine's folder would do.
import { html, reveal, Path } from './parts.js'
import { count, size, visible } from './words.js'

const Examples = ({ paths, text }) => paths.count > 0 && html`<li><b>${count(paths.count, 'file')}</b> ${text}<br />
  <small><${Path} text=${(paths.examples || []).join(', ') + (paths.count > paths.examples?.length ? ', …' : '')} /></small></li>`

export const Preview = ({ joined: { peer, preview: p } }) => html`<div ref=${reveal} class="stack" role="alert"><h3>This directory is not empty</h3>
  <p>It will be merged with the folder on ${visible(peer)}, which has ${count(p.files, 'file')} (${size(p.bytes)}). Nothing is deleted.</p>
  <ul class="bullets"><${Examples} paths=${p.only_here} text=${p.read_only ? 'only on this machine: nothing is sent, because the folder is shared read-only.' : 'only on this machine: will be sent.' + (p.yields ? ' Those that a connected machine remembers as deleted or moved are held.' : '')} /><${Examples} paths=${p.only_there} text="only there: will be received." />
    <${Examples} paths=${p.differing} text=${p.read_only ? 'with different content: the version here becomes a conflict copy, which is not sent.'
      : p.yields ? `with different content: the version on ${visible(peer)} keeps the name, and this machine's becomes a conflict copy. To keep the newer one, choose it under Conflicts afterwards.`
      : 'with different content: both versions are kept, as a conflict.'} />
    ${p.same > 0 && html`<li><b>${count(p.same, 'file')}</b> the same on both.</li>`}</ul></div>`
