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

// This file puts a local move into the tree, once it may be published. beginOwnMove logs the move, commitMove announces
// it, and endOwnMove changes the tree. The announcement comes before the tree changes, so that the peers work on a
// large move at the same time as this node. publish_match.go explains the whole way of a rename.

// beginOwnMove issues the stamp of a local move under the given lock token, and logs the move, so that recovery can
// finish it if this node is killed after announcing it. The tree is not changed yet.
func (pb *publisher) beginOwnMove(from, to string, token merkle.Token) (_ *treeOp, ok bool) {
	o, err := pb.beginMove(from, token)
	if err == nil {
		err = pb.root.At("publish.move")
	}
	if err != nil { // The deletions and creations are published one by one later.
		pb.log.Debug("a move is published in parts", "from", from, "to", to, "cause", err)
		return nil, false
	}
	op := &treeOp{from: from, to: to, state: pb.tree.State(from), stood: pb.tree.State(to), by: o.by, noted: pb.leavesNote(from, to)}
	op.succeeded = op.noted && pb.tree.Get(from).IsDir() && pb.folder.DiskAt(from).Kind != 0
	// The moved versions depend on the horizon, the stamps that all members have seen. A peer with another horizon
	// would derive other versions, and each of them would have to be joined. So a large move sends this node's horizon
	// along.
	if pb.isLargeTree(from) {
		op.horizon = new(pb.catalog.Horizon())
	}
	moved := lostversions.InIntent(reconcile.Moved(pb.tree.Get(from), pb.tree.Get(to), o.by), o.by)
	_ = pb.catalog.WriteAhead(intent.AnnouncedMove(from, to, moved, pb.catalog.CurrentDisk(from)))
	pb.mountLocks.ReserveNewNames(from, to)
	return op, true
}

// movesPerSend is how many waiting moves are sent together. A peer applies them while this node makes the next ones.
const movesPerSend = 128

// commitMove announces a local move and makes it in the tree, under the given lock token. It does nothing if the move
// cannot be begun.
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
	// A large tree that a scan has found moved is worth its own flush to disk, so that its message can go out now.
	if m != nil && m.Trigger == changecheck.ByScan && pb.isLargeTree(from) && len(pb.peers) > 0 {
		pb.flushRenames()
	}
	for _, p := range pb.peers {
		if !pb.unflushed.late && (pb.renames.Count()%movesPerSend <= 1 || pb.isLargeTree(from)) {
			// Send now: a peer needs less time to show the move than this node needs to finish it.
			pb.sessions.Pump(p)
			runtime.Gosched() // Let the connection's writer run.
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

// endOwnMove makes the move that beginOwnMove has begun in the tree, and audits it.
func (pb *publisher) endOwnMove(op *treeOp) {
	reuses := pb.moveReusesName(op) // This comes first, because the move withdraws the notes that it reads.
	pb.enterOwnMove(op)
	operation{ld: pb.ledger, by: op.by}.entered()
	if pb.auditTreeOp(op, nil); reuses {
		pb.publishCreation(op)
	}
	pb.log.Debug("published a move", "from", op.from, "to", op.to)
}

// leavesNote reports whether a local move gets a move note in the tree, by which peers can repeat it later. It needs
// none if no peer can know the old name.
func (pb *publisher) leavesNote(from, to string) bool {
	return len(pb.members) > 0 && moves.LeavesNote(from, to) && !pb.bases.IsUnknownToPeers(from)
}

// enterOwnMove makes a local move in the tree, and adds its move note if it gets one. Crash recovery also calls it for
// a peer's move that has no note.
func (pb *publisher) enterOwnMove(op *treeOp) {
	if op.noted {
		op.note = pb.notes.NewNote(op.from, op.to, op.by)
		if op.edited {
			op.note = op.note.AsEdited()
		}
		pb.notes.Add(op.note)
		pb.bases.SetKnownToPeers() // their edits will build on the moved versions
	} else if op.by.Node == pb.self && pb.o.Lazy && (pb.isNotDownloaded(op.from) || pb.notDownloadedBelow(op.from)) {
		// This node lacks the content, and may have to ask the peers for it by its former name.
		pb.notes.AddPlain(reconcile.FormerName, op.from, op.to, op.by)
	}
	pb.relocate(op)
}
