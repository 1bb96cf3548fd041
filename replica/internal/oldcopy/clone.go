package oldcopy

import (
	"cmp"
	"maps"
	"slices"

	"resonate/merkle"
	"resonate/reconcile"
)

// A Lineage protects the edits of a node that has a clone, or whose whole machine was restored. Folder and state then
// match, so nothing shows it. But both lines of work issue stamps under one ID, and by their vectors the later edit of
// a file has seen the earlier one.
type Lineage struct {
	Self    merkle.NodeID
	Started merkle.Stamp // the last stamp of the earlier runs
	Sent    merkle.Stamp // at the start, a peer was known to have this node's versions up to here
	Merged  bool         // all members have had the same tree as this node since the start

	announced map[merkle.Stamp]bool // until then: this node's stamps of the contents that peers have announced
}

// Clone returns a copy that shares no memory with l.
func (l *Lineage) Clone() Lineage {
	c := *l
	c.announced = maps.Clone(l.announced)
	return c
}

// Announced notes that a peer has e.
func (l *Lineage) Announced(e *merkle.Entry) {
	switch {
	case l.Merged:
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
	after := horizon.Of(l.Self) // this node has seen the deletions up to there
	if old != nil {
		after = cmp.Or(old.Version.Vector.Of(l.Self), min(after, l.Started))
	}
	if l.Merged || e.Version.Author != l.Self || after > l.Started {
		return e
	}
	var d merkle.Doubt
	if e.Version.Doubt != nil {
		d = *e.Version.Doubt
	}
	add := func(last merkle.Stamp) {
		if last > after {
			d.Gaps = append(slices.Clip(d.Gaps), merkle.Gap{Node: l.Self, After: after, Last: last})
		}
	}
	if origin := e.Version.Origin(); origin.Node == l.Self && origin.Stamp > after { // a moved content is no gap
		add(origin.Stamp - 1)
		after = origin.Stamp
	}
	add(e.Version.Stamp - 1)
	return reconcile.WithDoubt(e, d)
}

// Forked reports whether theirs builds on a clone's version, and no peer is known to have got the content of mine.
// lost is the greatest stamp that this very node may have issued and lost in a crash.
func (l *Lineage) Forked(mine, theirs *merkle.Entry, lost merkle.Stamp) bool {
	return l.Unsent(mine) && reconcile.Forked(l.Self, mine, theirs, lost)
}

// Unsent reports whether this node has made the content of e, and no peer is known to have got it. A vector that covers
// e then proves nothing: it may come from the greater stamps of a clone.
func (l *Lineage) Unsent(e *merkle.Entry) bool {
	if l.Merged || !e.Live() {
		return false
	}
	origin := e.Version.Origin()
	return origin.Node == l.Self && origin.Stamp > l.Sent && !l.announced[origin.Stamp]
}
