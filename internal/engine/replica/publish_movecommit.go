package replica

import (
	"runtime"
	"slices"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/peers/moves"
	"resonate/internal/engine/state/intent"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// beginOwnMove issues the stamp of a user's move under the lock that has the token, and logs the move.
func (pb *publisher) beginOwnMove(from, to string, token merkle.Token) (_ *treeOp, ok bool) {
	o, err := pb.beginMove(from, token)
	if err == nil {
		err = pb.root.At("publish.move")
	}
	if err != nil { // the deletions and creations are published one by one later
		pb.log.Debug("a move is published in parts", "from", from, "to", to, "cause", err)
		return nil, false
	}
	op := &treeOp{from: from, to: to, state: pb.tree.State(from), stood: pb.tree.State(to), by: o.by, noted: pb.leavesNote(from, to)}
	op.succeeded = op.noted && pb.tree.Get(from).IsDir() && pb.folder.DiskAt(from).Kind != 0
	if pb.isLargeTree(from) { // a peer with another one would derive other versions, and each would have to be joined
		op.horizon = new(pb.catalog.Horizon())
	}
	moved := lostversions.InIntent(reconcile.Moved(pb.tree.Get(from), pb.tree.Get(to), o.by), o.by)
	_ = pb.catalog.WriteAhead(intent.AnnouncedMove(from, to, moved, pb.catalog.CurrentDisk(from)))
	pb.mountLocks.ReserveNewNames(from, to)
	return op, true
}

// movesPerSend is how many waiting moves are sent together, so that a peer applies some while this node makes the next.
const movesPerSend = 128

// commitMove makes a move in the tree under the lock that has the token, and announces it.
func (pb *publisher) commitMove(from, to string, token merkle.Token) {
	op, ok := pb.beginOwnMove(from, to, token)
	if !ok {
		return
	}
	whole := pb.goneDirs.byPath[from]
	op.rescanned = whole != nil && whole.unreported != ""
	pb.announceTreeOp(op, nil)
	m := pb.renames.Leaving(from)
	pb.unflushed.add(to, len(pb.peers) == 0 || m != nil && m.Trigger == changecheck.ByScan)
	if m != nil && m.Trigger == changecheck.ByScan && pb.isLargeTree(from) && len(pb.peers) > 0 { // a large tree is worth a flush of its own
		pb.flushRenames()
	}
	for _, p := range pb.peers {
		if !pb.unflushed.late && (pb.renames.Count()%movesPerSend <= 1 || pb.isLargeTree(from)) {
			pb.sessions.Pump(p) // at once: a peer needs less time to show the move than this node needs for the rest
			runtime.Gosched()   // the connection's writer would wait for this goroutine
		}
	}
	// The move replaces the pending deletion of the old name. Unless a missing directory is tracked as one change, each
	// path below it has a deletion too.
	oldPaths := []string{from}
	if whole == nil {
		oldPaths = slices.AppendSeq(oldPaths, pb.tree.PathsBelow(from))
	}
	for _, path := range oldPaths {
		if pb.paths.foundGone(path) {
			pb.paths.setChange(path, nil)
		}
	}
	pb.endOwnMove(op)
}

// endOwnMove completes a move that beginOwnMove has begun.
func (pb *publisher) endOwnMove(op *treeOp) {
	reuses := pb.moveReusesName(op) // This comes first, because the move withdraws the notes that it reads.
	pb.enterOwnMove(op)
	operation{ld: pb.ledger, by: op.by}.entered()
	if pb.auditTreeOp(op, nil); reuses {
		pb.publishCreation(op)
	}
	pb.log.Debug("published a move", "from", op.from, "to", op.to)
}

// leavesNote reports whether a move of this node gets a note.
func (pb *publisher) leavesNote(from, to string) bool {
	return len(pb.members) > 0 && moves.LeavesNote(from, to) && !pb.bases.IsUnknownToPeers(from)
}

// enterOwnMove makes a user's move in the tree, with its note. Recovery also calls it for a peer's move without one.
func (pb *publisher) enterOwnMove(op *treeOp) {
	if op.noted {
		op.note = pb.notes.NewNote(op.from, op.to, op.by)
		if op.edited {
			op.note = op.note.AsEdited()
		}
		pb.notes.Add(op.note)
		pb.bases.SetKnownToPeers() // their edits will build on the moved versions
	} else if op.by.Node == pb.self && pb.o.Lazy && (pb.isNotDownloaded(op.from) || pb.notDownloadedBelow(op.from)) {
		pb.notes.AddPlain(reconcile.FormerName, op.from, op.to, op.by)
	}
	pb.relocate(op)
}
