package replica

import (
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/firstscan"
	"resonate/internal/reconcile"
)

// Changes that were made while the daemon was stopped are reviewed together, because only together do they reveal a
// restored backup or a mass deletion. Such a change is called early. This file marks the early changes, and tells the
// review (package firstscan) which files it must still wait for.

// noteEarly marks c as early, which means that it is judged together with the changes that were made while the daemon
// was stopped, if that review is still open. A change is early if it deletes, overwrites or overrides something synced,
// and either was made before the start, or is in a repository or database that may be held.
func (sc *scanner) noteEarly(c *change) {
	if !sc.review.Open() || c.cause != reconcile.Edited {
		return
	}
	replaces := c.attrs == nil || sc.isDestructive(c) || !sc.tree.Get(c.path).Live() && firstscan.Overrides(c.path)
	// A change from before the start is not always found by the scan. An event of its directory can reveal a missing
	// file first, and a peer's version a changed one.
	beforeStart := c.trigger == changecheck.ByScan || c.attrs != nil && sc.predatesStart(c.disk.CTime) ||
		!sc.catalog.Scanned() && (c.attrs == nil || sc.unclean)
	if c.early = c.early || replaces && (beforeStart || sc.review.MayHoldUnit(c.path)); c.early {
		sc.review.NoteChange(c.path)
	}
}

// predatesStart reports whether ctime, in nanoseconds since 1970, is before the start of this replica.
func (sc *scanner) predatesStart(ctime int64) bool { return ctime < sc.started.UnixNano() }

// firstScanListed is called when the first scan has listed the whole folder. It scans the paths whose changes the last
// run held and this run has not found again. The review of the scan's changes (package firstscan) then waits for the
// files that are being read.
func (sc *scanner) firstScanListed() {
	// The walk skips a path that matches its record, or that has neither a record nor a file.
	for _, path := range sc.paths.sorted(onHoldBefore) {
		if !sc.at(path).is(beingRead) {
			sc.scanPath(path, changecheck.ByScan)
		}
	}
	sc.reviewUnread()
}

// reviewUnread makes the review of the first scan's changes (package firstscan) wait for the files that are being read.
func (sc *scanner) reviewUnread() {
	for path := range sc.paths.with(beingRead) {
		sc.review.NoteUnread(path)
	}
}
