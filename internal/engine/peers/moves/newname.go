package moves

import (
	"slices"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file traces a file through the notes in the tree, forwards to its new name or backwards to its old one.

// NewName returns the name to which moves have taken the file whose version at path was e, and the note of the last of
// those moves. gone is the version that has deleted or replaced e. The first move must be one that gone has seen and e
// has not. If there is none, NewName returns path and nil.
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

// OldName returns the name from which moves have brought the version e to path, or "". It follows the notes backwards
// until it reaches a name at which the tree has a file, or until there is no earlier note.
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
