package replica

import (
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/safety/triage"
)

// The scanner only records the changes that it finds. This file judges each of them, and either accepts it for
// publishing, or ignores, holds, undoes or adopts it. Package triage has the rules, and approvals.go explains the
// states.

// triageFound decides for each local change that was found since its last call whether it may be published. That may
// find more changes, which it decides too.
func (av *approvals) triageFound() {
	for i := 0; i < len(av.findings); i++ {
		c := av.findings[i]
		if av.at(c.path).change != c {
			continue
		}
		accepted := av.accept(c)
		c.fresh = false
		if accepted {
			av.noteAccepted(c)
		} else if av.at(c.path).change == c {
			av.paths.setChange(c.path, nil)
		}
	}
	av.findings = nil
}

// accept reports whether c is to be published. If not, accept has already ignored, held, undone or adopted it.
func (av *approvals) accept(c *change) bool {
	if av.scanner.ignoresChange(c) {
		av.scanner.recordIgnored(c.path)
		av.resume(c.path)
		return false
	}
	av.applier.noteLocalName(c)
	av.editors.NoteChange(c.path)
	if c.attrs == nil {
		av.deletions.Found(av.tree.Get(c.path), time.Now())
	}
	if av.mountLocks.InSection(c.path) { // a change under a program's lock is no burst: the next holder needs it
		c.burstChecked = true
		if av.at(c.path).held.ofBurst() {
			av.leaveToUser(c.path)
		}
	}
	switch h := av.at(c.path).held; {
	case h.awaitsPeer(): // an event of its directory finds the same difference again
		if c.sameContentAs(h.change) {
			c.trigger = changecheck.ByScan
		}
	case h == nil, h.staysHeld():
	case h.Reverting:
		if av.staysHeldDuringUndo(h, c) {
			return false
		}
	case av.isBack(h, c):
		av.dropHold(c.path)
	default:
		h.note(c)
		return false
	}
	if av.at(c.path).is(approved) || c.attrs != nil && av.sent.List.IsDue(c.path) {
		av.paths.unmark(c.path, approved)
		c.burstChecked = true
	}
	return !av.withhold(c) && !av.adoptFound(c)
}

// noteAccepted records what an accepted change may have to wait for: the review of the first scan, the burst check, and
// the change of its directory.
func (av *approvals) noteAccepted(c *change) {
	av.scanner.noteEarly(c)
	if av.isDestructive(c) {
		av.guard.lastFound = time.Now()
	}
	dir := dirOf(c.path)
	if c.attrs != nil && av.at(dir).hashing != nil && av.unknown(dir) { // the directory waits for its files, but must be published first
		av.scanner.scanPath(dir, c.trigger)
	}
	c.under = av.at(dir).change
}

// triage returns the rules that judge local changes.
func (av *approvals) triage() triage.Rules {
	return triage.Rules{
		ReceiveOnly: av.o.Mode == Receive, Burst: av.guard.Burst,
		Catalog: av.catalog, Metadata: &av.metadata, Backups: av.backups, Units: &av.heldUnits, Capacity: av.capacity,
		CtimeCheck: &av.ctimeCheck,
	}
}

// forTriage describes c for package triage.
func (av *approvals) forTriage(c *change) triage.Change {
	return triage.Change{
		Path: c.path, Attrs: c.attrs, Disk: c.disk, Blocks: c.blocks, Cause: c.cause, Trigger: c.trigger, Judged: c.burstChecked,
		Before: av.at(c.path).heldBefore, DirUnclear: av.at(dirOf(c.path)).held.ofCopy(),
	}
}

// withhold asks package triage whether the local change c may be published, and carries out the answer. It returns true
// if c is not to be published.
func (av *approvals) withhold(c *change) bool {
	av.watchForRestore(c)
	rules := av.triage()
	v := rules.Judge(av.forTriage(c))
	if p := av.at(c.path); p.is(onHoldBefore) || p.held.awaitsPeer() || v.Do == triage.Nothing {
		av.dropHold(c.path)
	}
	switch v.Do {
	case triage.Publish, triage.Nothing:
		av.clearSuspect(c.path)
		return false
	case triage.Withhold:
		av.beginHold(c, v.Hold)
	case triage.Repair: // a record that differs from its entry gets the synced metadata again
		av.recordAsFound(c)
	case triage.Evict:
		av.dropDisk(c.path)
		av.markMissing(c.path) // the file is fetched again if it is pinned, or is needed at once
	case triage.Record:
		av.recordAsDownloaded(c)
	case triage.Clash:
		av.reportClash(c.path)
	case triage.SetAside:
		av.giveUpName(c)
	}
	if v.Do == triage.Repair || v.Do == triage.Evict || v.Hold.Is(hold.OldCopy) {
		av.backups.NoteRestored(time.Now())
	}
	av.paths.setChange(c.path, nil)
	av.resume(c.path)
	return true
}
