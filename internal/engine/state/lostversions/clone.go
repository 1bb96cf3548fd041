package lostversions

import (
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A node may have a clone, or its whole machine may have been restored. Folder and state then match, so nothing shows
// it. But both lines of work issue stamps under one ID, and by their vectors the later edit of a file has seen the
// earlier one.

// noteSent notes that a peer has e.
func (l *Tracker) noteSent(e *merkle.Entry) {
	switch {
	case l.merged:
		l.announced = nil
	case l.Unsent(e) && l.announced == nil:
		l.announced = map[merkle.Stamp]bool{e.Version.Origin().Stamp: true}
	case l.Unsent(e):
		l.announced[e.Version.Origin().Stamp] = true
	}
}

// Forked reports whether theirs builds on a clone's version, and no peer is known to have got the content of mine.
func (l *Tracker) Forked(mine, theirs *merkle.Entry) bool {
	return l.Unsent(mine) && reconcile.Forked(l.self, mine, theirs, l.LostUpTo())
}

// Unsent reports whether this node has made the content of e, and no peer is known to have got it. A vector that covers
// e then proves nothing: it may come from the greater stamps of a clone.
func (l *Tracker) Unsent(e *merkle.Entry) bool {
	if l.merged || !e.Live() {
		return false
	}
	origin := e.Version.Origin()
	return origin.Node == l.self && origin.Stamp > l.sent && !l.announced[origin.Stamp]
}
