package moves

import (
	"resonate/internal/engine/state/catalog"
	"resonate/internal/reconcile"
	"resonate/merkle"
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

// Overtaken returns the new versions of the notes that a user's version e of path overtakes, before it enters t: the
// old name is used again, or the new one is deleted. move is the user's move that e is a part of, or nil.
func Overtaken(notes *reconcile.MoveNotes, t *merkle.Tree, path string, e *merkle.Entry, move *reconcile.MoveNote) (list []*reconcile.MoveNote) {
	kind := t.Kind(path) // Get would allocate, for each file of a moved tree
	switch wasLive := kind != 0 && kind != merkle.Tombstone; {
	case wasLive == e.Live():
	case e.Live():
		for _, n := range notes.From(path) {
			if implied := t.HasLive(path); implied || isReused(n) {
				continue
			}
			if renamedBack := move != nil && (move.From == n.To || notes.MoveSame(move, n, e.IsDir())); !renamedBack {
				list = append(list, afterReuse(n, t, e))
			}
		}
	case move == nil:
		for _, n := range notes.To(path) {
			list = append(list, n.Withdraw(e.Version))
		}
	}
	return list
}

// afterReuse returns what becomes of a note when e takes its old name. A file in the place of a file is a save by way
// of a backup name, which withdraws the note. Otherwise only its version changes, and it is still followed.
func afterReuse(n *reconcile.MoveNote, t *merkle.Tree, e *merkle.Entry) *reconcile.MoveNote {
	withdrawn := n.Withdraw(e.Version)
	if !e.IsDir() && t.Kind(n.To) != merkle.Dir {
		return withdrawn
	}
	reused := *n
	reused.Entry = n.Entry.WithVersion(withdrawn.Entry.Version)
	return &reused
}

// isReused reports whether a note that is not withdrawn is a result of afterReuse.
func isReused(n *reconcile.MoveNote) bool { return n.Entry.Version.Stamp != n.By.Stamp }

// isCopiedBack reports whether the old name of a directory has the same files as the new one. That is a directory's
// save by way of a backup name, as in mv a a.old; cp -a a.old a.
func isCopiedBack(n *reconcile.MoveNote, t *merkle.Tree) bool {
	copied, moved := t.Below(n.From), t.Below(n.To)
	if moved.Bytes == 0 || copied.Bytes != moved.Bytes || copied.Files != moved.Files {
		return false
	}
	for path, e := range t.All(n.From) {
		if original := t.Get(n.NewName(path)); e.Live() && (!original.Live() || !merkle.SameContent(e, original)) {
			return false
		}
	}
	return true
}
