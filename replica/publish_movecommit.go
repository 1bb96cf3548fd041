package replica

import (
	"runtime"
	"slices"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/moves"
	"resonate/replica/internal/core/state/intent"
	"resonate/replica/internal/core/state/lineage"
)

// beginOwnMove issues the stamp of a user's move under the lock that has the token, and logs the move.
func (r *Replica) beginOwnMove(from, to string, token merkle.Token) (_ *treeOp, ok bool) {
	o, err := r.beginMove(from, token)
	if err == nil {
		err = r.root.At("publish.move")
	}
	if err != nil { // the deletions and creations are published one by one later
		r.log.Debug("a move is published in parts", "from", from, "to", to, "cause", err)
		return nil, false
	}
	op := &treeOp{from: from, to: to, state: r.tree.State(from), stood: r.tree.State(to), by: o.by, noted: r.leavesNote(from, to)}
	if r.isLargeTree(from) { // a peer with another one would derive other versions, and each would have to be joined
		op.horizon = new(r.catalog.Horizon())
	}
	moved := lineage.InIntent(reconcile.Moved(r.tree.Get(from), r.tree.Get(to), o.by), o.by)
	_ = r.catalog.WriteAhead(intent.AnnouncedMove(from, to, moved, r.catalog.CurrentDisk(from)))
	r.mountLocks.ReserveNewNames(from, to)
	return op, true
}

// commitMove makes a move in the tree under the lock that has the token, and announces it.
func (r *Replica) commitMove(from, to string, token merkle.Token) {
	op, ok := r.beginOwnMove(from, to, token)
	if !ok {
		return
	}
	whole := r.goneDirs.byPath[from]
	op.rescanned = whole != nil && whole.unreported != ""
	r.announceTreeOp(op, nil)
	m := r.renames.Leaving(from)
	r.unflushed.add(to, len(r.peers) == 0 || m != nil && m.Scan)
	if m != nil && m.Scan && r.isLargeTree(from) && len(r.peers) > 0 { // a large tree is worth a flush of its own
		r.flushRenames()
	}
	if !r.unflushed.late {
		for _, p := range r.peers {
			r.sessions.Pump(p) // at once: a peer needs less time to show the move than this node needs for the rest
		}
		runtime.Gosched() // the connections' writers would wait for this goroutine
	}
	r.dropDeletions(from, whole == nil)
	r.endOwnMove(op)
}

// dropDeletions drops the deletion of a path that was moved, and if it was expanded, those below it.
func (r *Replica) dropDeletions(from string, expanded bool) {
	paths := []string{from}
	if expanded {
		paths = slices.AppendSeq(paths, r.tree.PathsBelow(from))
	}
	for _, path := range paths {
		if r.foundGone(path) {
			r.paths.setChange(path, nil)
		}
	}
}

// endOwnMove completes a move that beginOwnMove has begun.
func (r *Replica) endOwnMove(op *treeOp) {
	reuses := r.moveReusesName(op) // the move withdraws the notes that tell
	r.enterOwnMove(op)
	operation{r: r, by: op.by}.entered()
	if r.auditTreeOp(op, nil); reuses {
		r.markMovedAsCreated(op)
	}
	r.log.Debug("published a move", "from", op.from, "to", op.to)
}

// leavesNote reports whether a move of this node gets a note.
func (r *Replica) leavesNote(from, to string) bool {
	return len(r.members) > 0 && moves.LeavesNote(from, to) && !r.bases.IsUnknownToPeers(from)
}

// enterOwnMove makes a user's move in the tree, with its note. Recovery also calls it for a peer's move without one.
func (r *Replica) enterOwnMove(op *treeOp) {
	if op.noted {
		op.note = r.notes.NewNote(op.from, op.to, op.by, false)
		if op.edited {
			op.note = op.note.AsEdited()
		}
		r.notes.Add(op.note)
		r.bases.SetKnownToPeers() // their edits will build on the moved versions
	} else if op.by.Node == r.self && r.o.Lazy && (r.isNotDownloaded(op.from) || r.notDownloadedBelow(op.from)) {
		r.notes.AddPlain(reconcile.FormerName, op.from, op.to, op.by)
	}
	r.relocate(op)
}
