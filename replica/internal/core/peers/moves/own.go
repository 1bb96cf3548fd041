package moves

import (
	"slices"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/state/catalog"
)

// This file has the rules for a user's own changes, which a dry scan needs too.

// LeavesNote reports whether a move between two names may get a note. Git's own files have to arrive in their order,
// and a rule file may have to stay for what it ignores on the other node.
func LeavesNote(from, to string) bool {
	special := func(path string) bool {
		_, inGit := reconcile.GitFile(path)
		return inGit || catalog.IsRuleFile(path) || reconcile.IsNotePath(path)
	}
	return !special(from) && !special(to)
}

// Overtaken returns the notes that a node withdraws before its user's version e of path enters t: the old name is used
// again, or the new one is deleted. move is the user's move that e is a part of, or nil.
func Overtaken(notes *reconcile.Notes, t *merkle.Tree, path string, e *merkle.Entry, move *reconcile.Note) []*reconcile.Note {
	kind := t.Kind(path) // Get would allocate, for each file of a moved tree
	switch wasLive := kind != 0 && kind != merkle.Tombstone; {
	case wasLive == e.Live():
	case e.Live():
		return slices.DeleteFunc(notes.From(path), func(n *reconcile.Note) bool {
			renamedBack, implied := move != nil && move.From == n.To, t.HasLive(path)
			return renamedBack || implied
		})
	case move == nil:
		return notes.To(path)
	}
	return nil
}
