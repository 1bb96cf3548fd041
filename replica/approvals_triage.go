package replica

import (
	"time"

	"resonate/replica/internal/core/safety/hold"
	"resonate/replica/internal/core/safety/triage"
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

// triage returns the rules that judge local changes.
func (r *Replica) triage() triage.Rules {
	return triage.Rules{
		ReceiveOnly: r.o.Mode == Receive, Burst: r.guard.Burst,
		Catalog: r.catalog, Metadata: &r.metadata, Backups: r.backups, Units: &r.heldUnits,
	}
}

func (r *Replica) forTriage(c *change) triage.Change {
	return triage.Change{
		Path: c.path, Attrs: c.attrs, Disk: c.disk, Blocks: c.blocks, Cause: c.cause, Scan: c.scan, Judged: c.judged,
		Before: r.at(c.path).heldBefore, DirUnclear: r.at(dirOf(c.path)).held.ofCopy(),
	}
}

// withhold acts on the verdict of package triage, and reports whether that keeps a change from being published.
func (r *Replica) withhold(c *change) bool {
	r.watchForRestore(c)
	rules := r.triage()
	v := rules.Judge(r.forTriage(c))
	if p := r.at(c.path); p.is(onHoldBefore) || p.held.awaitsPeer() || v.Do == triage.Nothing {
		r.dropHold(c.path)
	}
	switch v.Do {
	case triage.Publish, triage.Nothing:
		r.acquit(c.path)
		return false
	case triage.Withhold:
		r.beginHold(c, v.Hold)
	case triage.Repair: // a record that differs from its entry gets the synced metadata again
		r.recordAsFound(c)
	case triage.Evict:
		r.dropDisk(c.path)
		r.markMissing(c.path) // if it is pinned, or is needed at once
	case triage.Record:
		r.recordAsDownloaded(c)
	case triage.Clash:
		r.reportClash(c.path)
	case triage.SetAside:
		r.giveUpName(c)
	}
	if v.Do == triage.Repair || v.Do == triage.Evict || v.Hold.Is(hold.OldCopy) {
		r.backups.NoteRestored(time.Now())
	}
	r.paths.setChange(c.path, nil)
	r.resume(c.path)
	return true
}
