package replica

import (
	"resonate/reconcile"
	"resonate/replica/internal/core/safety/firstscan"
)

// markEarly marks a change as early if the review has to see it.
func (r *Replica) markEarly(c *change) {
	if !r.review.Open() || c.cause != reconcile.Edited {
		return
	}
	replaces := c.attrs == nil || r.isDestructive(c) || !r.tree.Get(c.path).Live() && firstscan.Overrides(c.path)
	// An event of a directory reveals its missing files, and a peer's version a changed one, before the scan does.
	beforeStart := c.scan || c.attrs != nil && r.predatesStart(c.disk.CTime) || !r.catalog.Scanned() && (c.attrs == nil || r.unclean)
	if c.early = c.early || replaces && (beforeStart || r.review.MayHoldUnit(c.path)); c.early {
		r.review.NoteChange(c.path)
	}
}

func (r *Replica) predatesStart(ctime int64) bool { return ctime < r.started.UnixNano() }

// firstScanListed is called when the first scan has listed the whole folder.
func (r *Replica) firstScanListed() {
	for _, path := range r.paths.sorted(onHoldBefore) { // the scan skips a path that is as recorded, or is unknown and gone
		if !r.at(path).is(beingRead) {
			r.scanPath(path, true)
		}
	}
	r.reviewUnread()
}

// reviewUnread makes the review wait for the files that are being read.
func (r *Replica) reviewUnread() {
	for path := range r.paths.with(beingRead) {
		r.review.NoteUnread(path)
	}
}
