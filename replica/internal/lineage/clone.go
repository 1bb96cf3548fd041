package lineage

import (
	"cmp"
	"slices"

	"resonate/merkle"
	"resonate/reconcile"
)

// A node may have a clone, or its whole machine may have been restored. Folder and state then match, so nothing shows
// it. But both lines of work issue stamps under one ID, and by their vectors the later edit of a file has seen the
// earlier one.

// noteSent notes that a peer has e.
func (l *Lineage) noteSent(e *merkle.Entry) {
	switch {
	case l.merged:
		l.announced = nil
	case l.Unsent(e) && l.announced == nil:
		l.announced = map[merkle.Stamp]bool{e.Version.Origin().Stamp: true}
	case l.Unsent(e):
		l.announced[e.Version.Origin().Stamp] = true
	}
}

// Mark returns e, this node's new version after old, with a gap for the stamps that a clone may have issued in between.
// A peer that has a version from that gap keeps it as a conflict copy. old may be nil.
func (l *Lineage) Mark(e, old *merkle.Entry, horizon merkle.Vector) *merkle.Entry {
	after := horizon.Of(l.self) // this node has seen the deletions up to there
	if old != nil {
		after = cmp.Or(old.Version.Vector.Of(l.self), min(after, l.started))
	}
	if l.merged || e.Version.Author != l.self || after > l.started {
		return e
	}
	var d merkle.Doubt
	if e.Version.Doubt != nil {
		d = *e.Version.Doubt
	}
	add := func(last merkle.Stamp) {
		if last > after {
			d.Gaps = append(slices.Clip(d.Gaps), merkle.Gap{Node: l.self, After: after, Last: last})
		}
	}
	if origin := e.Version.Origin(); origin.Node == l.self && origin.Stamp > after { // a moved content is no gap
		add(origin.Stamp - 1)
		after = origin.Stamp
	}
	add(e.Version.Stamp - 1)
	return reconcile.WithDoubt(e, d)
}

// Forked reports whether theirs builds on a clone's version, and no peer is known to have got the content of mine.
func (l *Lineage) Forked(mine, theirs *merkle.Entry) bool {
	return l.Unsent(mine) && reconcile.Forked(l.self, mine, theirs, l.LostUpTo())
}

// Unsent reports whether this node has made the content of e, and no peer is known to have got it. A vector that covers
// e then proves nothing: it may come from the greater stamps of a clone.
func (l *Lineage) Unsent(e *merkle.Entry) bool {
	if l.merged || !e.Live() {
		return false
	}
	origin := e.Version.Origin()
	return origin.Node == l.self && origin.Stamp > l.sent && !l.announced[origin.Stamp]
}
