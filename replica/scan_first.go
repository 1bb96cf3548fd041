package replica

import (
	"time"

	"resonate/index"
	"resonate/reconcile"
	"resonate/replica/internal/core/safety/firstscan"
	"resonate/replica/internal/core/safety/hold"
)

// A reviewHost is a replica as package firstscan needs it.
type reviewHost struct{ r *Replica }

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

// awaitsReview reports whether a change waits for the review, or is in a directory that replaced a file by such a one.
func (r *Replica) awaitsReview(c *change) bool {
	for ; c != nil && r.review.Open(); c = c.under {
		if c.early && !c.judged {
			return true
		}
	}
	return false
}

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

func (h reviewHost) Reading(path string) bool {
	s := h.r.at(path).hashing
	return s != nil && !s.resting() && (!s.event || h.r.predatesStart(s.info.CTime))
}

func (h reviewHost) Candidates() (files []firstscan.File) {
	r := h.r
	if len(r.members) == 0 { // nobody has anything newer
		return nil
	}
	for path, c := range r.paths.changes() {
		if !c.early || c.judged {
			continue
		}
		if r.isRenamedFile(c) { // so it has not come from a backup
			continue
		}
		if f, ok := firstscan.Candidate(r.catalog, path, c.attrs, c.disk, r.unclean); ok {
			files = append(files, f)
		}
	}
	return files
}

func (h reviewHost) Reviewed(back []firstscan.File) {
	r := h.r
	goneBack := hold.New(index.HeldGoneBack, time.Now())
	for _, f := range back {
		if c := r.at(f.Path).change; c != nil && !c.judged && c.attrs != nil && c.attrs.Content == f.Content {
			r.holdChange(c, goneBack)
		}
	}
	r.holdUnits()
	if len(back) > 0 {
		r.reportHeld(goneBack, len(back))
	}
	r.retryAll()
}
