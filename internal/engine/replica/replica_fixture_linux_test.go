package replica

import "resonate/internal/engine/disk/changecheck"

// stays checks that an event at p, and a scan, are no change.
func (n *node) stays(p string) {
	n.t.Helper()
	before := n.entry(p)
	n.inLoop(func(r *Replica) {
		r.scanner.scanPath(p, changecheck.ByEvent)
		r.scanner.scanPath(p, changecheck.ByScan)
	})
	settled(n.t, n)
	if after := n.entry(p); after.Hash() != before.Hash() {
		n.t.Errorf("%s: a look at %s was a change: %+v became %+v", n.name, p, before, after)
	}
}

// filesRead returns how many files a node has read since it was started.
func (n *node) filesRead() (files int) {
	n.t.Helper()
	n.inLoop(func(r *Replica) { files = r.scanner.readers.FilesRead() })
	return files
}

func (b *logBuffer) reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.buf.Reset()
}
