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
func (pb *publisher) enterEditedMoves(set []*change, token merkle.Token) []*change {
	if !slices.ContainsFunc(set, func(c *change) bool { return c.newName != "" }) {
		return set
	}
	created := make(map[string]*change)
	for _, c := range set {
		if c.attrs != nil && !pb.tree.Get(c.path).Live() {
			created[c.path] = c
		}
	}
	slices.SortFunc(set, publishOrder)
	for _, gone := range slices.Clone(set) {
		if c := created[gone.newName]; c == nil || gone.ofCommand || !pb.isEditedMove(gone, c) {
			continue
		}
		var parents []*change
		for dir := dirOf(gone.newName); created[dir] != nil; dir = dirOf(dir) {
			parents = append(parents, created[dir])
			delete(created, dir)
		}
		pb.publishAll(parents, token)
		set = slices.DeleteFunc(set, func(c *change) bool { return slices.Contains(parents, c) })
		if dir := dirOf(gone.newName); dir != "" && !pb.tree.Get(dir).IsDir() {
			continue
		}
		op, ok := pb.beginOwnMove(gone.path, gone.newName, token)
		if !ok {
			continue
		}
		// The move puts the tombstone into the tree, so the deletion then only has to be announced.
		op.edited, gone.moved, created[gone.newName].movedHere = true, true, true
		pb.endRebase(gone.path)
		pb.unflushed.add(op.to, len(pb.peers) == 0)
		pb.endOwnMove(op)
	}
	return set
}

// isEditedMove reports whether the new file c is a later state of the file that is gone, and may be moved in the tree.
func (pb *publisher) isEditedMove(gone, c *change) bool {
	e := pb.tree.Get(gone.path)
	if !e.Live() || e.Kind != merkle.File || c.attrs.Kind != merkle.File || pb.catalog.CurrentDisk(gone.path).Kind != merkle.File {
		return false
	}
	edited := c.attrs.Content != e.Content || c.attrs.MTime != e.MTime
	return edited && pb.stemsFromSynced(gone, c) &&
		pb.at(c.path).rebase == nil && pb.leavesNote(gone.path, c.path) && pb.mayMove(gone.path, c.path)
}
