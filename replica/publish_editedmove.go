package replica

import (
	"slices"

	"resonate/merkle"
)

// A file that is saved and renamed in one go, as by a refactoring or at the end of a download, cannot be announced as
// a move: peers would show its old content under the new name. So it waits as a deletion and a new file, which the
// guard judges like any others. When the two are published, the move is made in the tree, with an edited note, and the
// new file becomes an edit. Peers get the result in one batch, and only one that has changed the file follows the note.

// enterEditedMoves makes those moves among the changes of a set. It returns the changes that are left to publish.
func (r *Replica) enterEditedMoves(set []*change, token merkle.Token) []*change {
	if !slices.ContainsFunc(set, func(c *change) bool { return c.newName != "" }) {
		return set
	}
	created := make(map[string]*change)
	for _, c := range set {
		if c.attrs != nil && !r.tree.Get(c.path).Live() {
			created[c.path] = c
		}
	}
	slices.SortFunc(set, publishOrder)
	for _, gone := range slices.Clone(set) {
		if c := created[gone.newName]; c == nil || gone.ofCommand || !r.isEditedMove(gone, c) {
			continue
		}
		var parents []*change
		for dir := dirOf(gone.newName); created[dir] != nil; dir = dirOf(dir) {
			parents = append(parents, created[dir])
			delete(created, dir)
		}
		r.publishAll(parents, token)
		set = slices.DeleteFunc(set, func(c *change) bool { return slices.Contains(parents, c) })
		if dir := dirOf(gone.newName); dir == "" || r.tree.Get(dir).IsDir() {
			r.commitEditedMove(gone, token)
		}
	}
	return set
}

// isEditedMove reports whether the new file c is a later state of the file that is gone, and may be moved in the tree.
func (r *Replica) isEditedMove(gone, c *change) bool {
	e := r.tree.Get(gone.path)
	if !e.Live() || e.Kind != merkle.File || c.attrs.Kind != merkle.File || r.catalog.CurrentDisk(gone.path).Kind != merkle.File {
		return false
	}
	edited := c.attrs.Content != e.Content || c.attrs.MTime != e.MTime
	return edited && r.isLaterState(gone, c) &&
		r.at(c.path).rebase == nil && r.leavesNote(gone.path, c.path) && r.mayMove(gone.path, c.path)
}

// commitEditedMove makes the move in the tree. Its deletion then only has to be announced.
func (r *Replica) commitEditedMove(gone *change, token merkle.Token) {
	op, ok := r.beginOwnMove(gone.path, gone.newName, token)
	if !ok {
		return
	}
	op.edited, gone.moved = true, true
	r.endRebase(gone.path)
	r.unflushed.add(op.to, len(r.peers) == 0)
	r.endOwnMove(op)
}
