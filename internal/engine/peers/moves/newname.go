package moves

import (
	"slices"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// NewName returns the name that moves have given the version e of a path, and the note of the last one. That is nil
// unless gone, which deletes or replaces e, has seen a move.
func (k *Manager) NewName(path string, e, gone *merkle.Entry) (name string, last *reconcile.MoveNote) {
	follows := func(n *reconcile.MoveNote) bool {
		if last == nil {
			return n.SeenBy(gone) && !n.SeenBy(e)
		}
		return reconcile.CompareNotes(last, n) < 0
	}
	for {
		var next *reconcile.MoveNote
		for _, n := range slices.AppendSeq(slices.Collect(k.Notes.FromAbove(path)), k.Notes.WithdrawnAbove(path)) {
			moves := n.Kind != reconcile.KeptBoth && follows(n)
			if moves && (next == nil || reconcile.CompareNotes(n, next) < 0) {
				next = n
			}
		}
		if next == nil {
			return path, last
		}
		path, last = next.To+path[len(next.From):], next
	}
}

// OldName returns the name from which moves have brought the version e to path, or "". It goes back to the first name
// at which the tree has a file, or else as far as the notes lead.
func (k *Manager) OldName(path string, e *merkle.Entry) (name string) {
	var next *reconcile.MoveNote
	unrelated := func(n *reconcile.MoveNote) bool {
		return n.Kind == reconcile.KeptBoth || !n.SeenBy(e) || next != nil && reconcile.CompareNotes(n, next) >= 0
	}
	for k.Catalog.Tree.Kind(path) != merkle.File {
		notes := slices.DeleteFunc(slices.Collect(k.Notes.ToAbove(path)), unrelated)
		if len(notes) == 0 {
			break
		}
		next = slices.MaxFunc(notes, reconcile.CompareNotes)
		path = next.From + path[len(next.To):]
		name = path
	}
	return name
}
