package replica

import (
	"slices"

	"resonate/merkle"
)

// A file may be edited and renamed at once, as by a refactoring or at the end of a download. That cannot be announced
// as a plain move, because peers would show the old content under the new name. So it is kept as a deletion and a new
// file in one set (publish_set.go), which pass the burst check like any other changes.
//
// Just before the set is published, this node makes the move in its tree, and leaves a note that is marked as edited.
// The new file thereby becomes an edit of the moved one. Peers get both names in one batch. Only a peer that has
// changed the file itself follows the note, to take its change to the new name.

// enterEditedMoves finds the files that were both edited and renamed among changes that are published together, and
// moves them in the tree. It first publishes the new directories that their new names need, and returns set without
// those.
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

// isEditedMove reports whether the new file c is an edited state of the file that the change gone deletes, and whether
// the tree allows the move from the one path to the other.
func (pb *publisher) isEditedMove(gone, c *change) bool {
	e := pb.tree.Get(gone.path)
	if !e.Live() || e.Kind != merkle.File || c.attrs.Kind != merkle.File || pb.catalog.CurrentDisk(gone.path).Kind != merkle.File {
		return false
	}
	edited := c.attrs.Content != e.Content || c.attrs.MTime != e.MTime
	return edited && pb.stemsFromSynced(gone, c) &&
		pb.at(c.path).rebase == nil && pb.leavesNote(gone.path, c.path) && pb.mayMove(gone.path, c.path)
}
