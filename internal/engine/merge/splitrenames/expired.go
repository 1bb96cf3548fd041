package splitrenames

import (
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// Where two moves have crossed, only both notes together tell the names of the split. Through a third node or a store,
// a mover hears that all have seen its own note before it gets the other. So expired notes stay in memory until then.

// expiredNotes are the notes that have expired while this node lacked changes of other members.
type expiredNotes struct {
	reconcile.MoveNotes
	made merkle.Vector // the last stamp of each node at that time
}

// keepExpired keeps the notes that are about to expire, if changes are still to arrive.
func (l *List) keepExpired(expires func(*reconcile.MoveNote) bool) {
	made := l.made()
	if l.hasAll(made) {
		return
	}
	for n := range l.Notes.All() {
		if expires(n) && l.expired.Len() < maxStored {
			l.expired.Put(n)
			l.expired.made = made
		}
	}
}

// dropOvertaken drops the expired notes whose old name a user takes again with the version e.
func (l *List) dropOvertaken(path string, e *merkle.Entry) {
	for _, n := range l.expired.From(path) {
		if e.Live() && n.Vacated(&l.Catalog.Tree) && e.Version.Stamp > l.expired.made.Of(e.Version.Author) {
			l.expired.Remove(n.Path)
		}
	}
}

// checkExpired stores the splits that all notes together show, once those changes have arrived.
func (l *List) checkExpired() {
	if l.expired.Len() == 0 || !l.hasAll(l.expired.made) {
		return
	}
	notes, tree := l.expired.MoveNotes, &l.Catalog.Tree
	l.expired = expiredNotes{}
	for n := range l.Notes.All() {
		notes.Put(n)
	}
	arrived := func(n *reconcile.MoveNote) bool { return n.In(l.Catalog.Seen()) }
	for _, s := range notes.Splits(tree, arrived) {
		if s.In(tree) {
			l.store(record{Split: s})
			l.due = time.Now()
		}
	}
}
