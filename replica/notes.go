package replica

import (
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
