package replica

import (
	"time"
)

// The scan only records what it finds. This file decides which of those changes wait to be published. The others are
// ignored, held, undone or adopted.

// triageFound handles the changes that were found since its last call.
func (r *Replica) triageFound() {
	for i := 0; i < len(r.findings); i++ {
		c := r.findings[i]
		if r.at(c.path).change != c {
			continue
		}
		accepted := r.accept(c)
		c.fresh = false
		if accepted {
			r.noteAccepted(c)
		} else if r.at(c.path).change == c {
			r.paths.setChange(c.path, nil)
		}
	}
	r.findings = nil
}

// accept reports whether a change is to be published. Otherwise it has dealt with it.
func (r *Replica) accept(c *change) bool {
	if r.ignoresChange(c) {
		r.markIgnored(c.path)
		r.resume(c.path)
		return false
	}
	r.noteLocalName(c)
	r.editors.NoteChange(c.path)
	if c.attrs == nil {
		r.deletions.Found(r.tree.Get(c.path), time.Now())
	}
	if r.mountLocks.InSection(c.path) { // the lock's next holder needs it, so it is never held
		c.judged = true
		if r.at(c.path).held.ofBurst() {
			r.leaveToUser(c.path)
		}
	}
	switch h := r.at(c.path).held; {
	case h.awaitsPeer(): // an event of its directory finds the same difference again
		c.scan = c.scan || c.sameContentAs(h.change)
	case h == nil, h.staysHeld():
	case h.Reverting:
		if r.undoesToo(h, c) {
			return false
		}
	case r.isBack(h, c):
		r.dropHold(c.path)
	default:
		h.note(c)
		return false
	}
	if r.at(c.path).is(approved) {
		r.paths.unmark(c.path, approved)
		c.judged = true
	}
	return !r.withhold(c) && !r.adoptFound(c)
}

// noteAccepted notes what a change has to wait for: the review of the first scan, the guard, and its directory.
func (r *Replica) noteAccepted(c *change) {
	r.markEarly(c)
	if r.isDestructive(c) {
		r.guard.lastFound = time.Now()
	}
	dir := dirOf(c.path)
	if c.attrs != nil && r.at(dir).hashing != nil && r.unknown(dir) { // the directory waits for its files, but must be published first
		r.scanPath(dir, c.scan)
	}
	c.under = r.at(dir).change
}
