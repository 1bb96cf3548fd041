package moves

import (
	"resonate/internal/engine/state/catalog"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file has the rules by which a user's changes create, update and withdraw notes. They are functions without a
// Manager, because the dry run needs them too.

// LeavesNote reports whether a move between two names may get a note. Git's own files get none, because they have to
// arrive in a certain order. Rule files get none, because a peer may have to keep one for the files that it ignores
// there.
func LeavesNote(from, to string) bool {
	special := func(path string) bool {
		_, inGit := reconcile.GitFile(path)
		return inGit || catalog.IsRuleFile(path) || reconcile.IsNotePath(path)
	}
	return !special(from) && !special(to)
}

// Overtaken returns the updated notes that the user's new version e of path makes necessary, because e uses the old
// name of a move again, or deletes its new name. It must be called before e enters t. move is the user's move that e is
// a part of, or nil.
func Overtaken(notes *reconcile.MoveNotes, t *merkle.Tree, path string, e *merkle.Entry, move *reconcile.MoveNote) (list []*reconcile.MoveNote) {
	kind := t.Kind(path) // Get would allocate for each file of a moved tree.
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

// afterReuse returns the updated note after e has taken the old name of n. If a file has taken the name of a file, that
// is an editor's save by way of a backup name, and the note is withdrawn. Otherwise the note only gets a new version,
// and peers still follow it.
func afterReuse(n *reconcile.MoveNote, t *merkle.Tree, e *merkle.Entry) *reconcile.MoveNote {
	withdrawn := n.Withdraw(e.Version)
	if !e.IsDir() && t.Kind(n.To) != merkle.Dir {
		return withdrawn
	}
	reused := *n
	reused.Entry = n.Entry.WithVersion(withdrawn.Entry.Version)
	return &reused
}

// isReused reports whether the old name of the move n was used again afterwards, which has given the note a new
// version. n must not be withdrawn.
func isReused(n *reconcile.MoveNote) bool { return n.Entry.Version.Stamp != n.By.Stamp }

// isCopiedBack reports whether the old name of a moved directory has the same files as the new name, as after "mv a
// a.old; cp -a a.old a". The user has then made a backup, and peers' edits must stay at the old name.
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
