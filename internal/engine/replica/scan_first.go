package replica

import (
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/firstscan"
	"resonate/internal/reconcile"
)

// noteEarly makes a change early if the review has to see it.
func (sc *scanner) noteEarly(c *change) {
	if !sc.review.Open() || c.cause != reconcile.Edited {
		return
	}
	replaces := c.attrs == nil || sc.isDestructive(c) || !sc.tree.Get(c.path).Live() && firstscan.Overrides(c.path)
	// An event of a directory reveals its missing files, and a peer's version a changed one, before the scan does.
	beforeStart := c.trigger == changecheck.ByScan || c.attrs != nil && sc.predatesStart(c.disk.CTime) ||
		!sc.catalog.Scanned() && (c.attrs == nil || sc.unclean)
	if c.early = c.early || replaces && (beforeStart || sc.review.MayHoldUnit(c.path)); c.early {
		sc.review.NoteChange(c.path)
	}
}

func (sc *scanner) predatesStart(ctime int64) bool { return ctime < sc.started.UnixNano() }

// firstScanListed is called when the first scan has listed the whole folder.
func (sc *scanner) firstScanListed() {
	for _, path := range sc.paths.sorted(onHoldBefore) { // the scan skips a path that is as recorded, or is unknown and gone
		if !sc.at(path).is(beingRead) {
			sc.scanPath(path, changecheck.ByScan)
		}
	}
	sc.reviewUnread()
}

// reviewUnread makes the review wait for the files that are being read.
func (sc *scanner) reviewUnread() {
	for path := range sc.paths.with(beingRead) {
		sc.review.NoteUnread(path)
	}
}
