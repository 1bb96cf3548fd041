package replica

import (
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
)

// This file has what notes are used for, besides repeating a move.

// Heard lets the selection and the pins follow a peer's rename, however its files arrive.
func (h movesHost) Heard(n *reconcile.Note) {
	r := h.r
	r.selection.RenamedByPeer(n.From, n.To, n.By)
	source := r.tree.Get(n.From)
	mayStay := n.Kind != reconcile.Whole || source != nil && !source.IsDir() // a file, or moved already
	r.pins.Move(n.From, n.To, !mayStay)
	r.cache.Recount()
}

// noteMoveInParts leaves a note of a move that is not published as one operation. That of a file is needed only to take
// it back: see lock_undo.go.
func (r *Replica) noteMoveInParts(from, to string) {
	needed := r.tree.Get(from).IsDir() || r.locks != nil && r.sharesLocks()
	if needed && r.o.Mode != Receive && r.leavesNote(from, to) {
		r.notes.InParts(from, to)
	}
}

// temporaryAge is how long a file that not all members have may still be the temporary file of a save.
const temporaryAge = time.Minute

// markRenamedOver marks the deletion of a file that has replaced another, if a peer may have edited it.
func (r *Replica) markRenamedOver(from, to string) {
	e := r.tree.Get(from)
	if !e.Live() || !r.foundGone(from) || !r.tree.Get(to).Live() || !r.leavesNote(from, to) {
		return
	}
	if r.catalog.Horizon().Covers(e.Version.Vector) || time.Since(time.Unix(0, e.MTime)) > temporaryAge {
		r.at(from).change.movedOver = to
	}
}

// noteRenamedOver leaves a note of such a deletion once it is published, so that a split is listed.
func (r *Replica) noteRenamedOver(c *change) {
	if c.movedOver == "" || r.tree.Get(c.path).Live() {
		return
	}
	if err := r.notes.Record(reconcile.Over, c.path, c.movedOver); err != nil {
		r.log.Debug("a move leaves no note", "from", c.path, "to", c.movedOver, "cause", err)
	}
}

// formerNames returns the names under which to ask peers for the file at path. A lazy node may have renamed it without
// having its content.
func (r *Replica) formerNames(path string) []string {
	if !r.o.Lazy {
		return []string{path}
	}
	return r.notes.FormerNames(path)
}

// movesInTreeOnly reports whether a peer's move is that of a file which is not downloaded, to a directory that is here.
func (r *Replica) movesInTreeOnly(op *treeOp) bool {
	if dir := dirOf(op.to); !r.isElsewhere(op.from) || dir != "" && r.catalog.CurrentDisk(dir).Kind != merkle.Dir {
		return false
	}
	_, errFrom := r.root.Lstat(op.from)
	_, errTo := r.root.Lstat(op.to)
	return folder.Absent(errFrom) && folder.Absent(errTo)
}

// moveInTree applies such a move.
func (r *Replica) moveInTree(op *treeOp) {
	r.relocate(op)
	r.resume(op.from)
	r.resume(op.to)
	r.fetchAbsent(op.to) // if it is needed under that name
}
