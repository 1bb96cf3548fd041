package replica

import (
	"slices"

	"resonate/control"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/catalog"
	"resonate/replica/internal/intent"
	"resonate/replica/internal/lineage"
	"resonate/replica/internal/session"
	"resonate/syncproto"
)

// A treeOp is a move or a recursive deletion of a subtree. It is sent as one message. A peer with the same subtree
// derives the result from that. Any other peer asks for the single entries.
type treeOp struct {
	from, to     string      // to "": deleted
	state, stood merkle.Hash // of the subtrees at from and to, before it
	by           reconcile.Author
	entries      int           // the number of live entries that it affected, once it is done
	seq          uint64        // of a peer's operation: the number to acknowledge
	flushed      *index.Intent // of a peer's operation: its intent, if that is durable already
}

// announceTreeOp sends an operation to all peers but the one that it came from.
func (r *Replica) announceTreeOp(op *treeOp, from *peer) {
	r.sessions.AnnounceOperation(&session.Operation{From: op.from, To: op.to, State: op.state, Replaced: op.stood, By: op.by}, from)
}

// commitMove makes a move in the tree under the lock that has the token, and announces it.
func (r *Replica) commitMove(from, to string, token merkle.Token) {
	o, err := r.begin(token)
	if err == nil {
		err = r.root.At("publish.move")
	}
	if err == nil {
		err = r.noteRename(from, to)
	}
	if err != nil { // the deletions and creations are published one by one later
		r.log.Debug("a move is published in parts", "from", from, "to", to, "cause", err)
		return
	}
	op := &treeOp{from: from, to: to, state: r.tree.State(from), stood: r.tree.State(to), by: o.by}
	moved := lineage.InIntent(reconcile.Moved(r.tree.Get(from), r.tree.Get(to), o.by), o.by)
	_ = r.catalog.WriteAhead(intent.AnnouncedMove(from, to, moved, r.catalog.CurrentDisk(from)))
	r.takeChanges(from)
	r.mountLocks.ReserveNewNames(from, to)
	r.announceTreeOp(op, nil)
	for _, p := range r.peers {
		r.sessions.Pump(p) // at once: a peer needs less time to show the move than this node needs for the rest
	}
	op.entries = r.relocate(from, to, o.by)
	o.entered()
	r.auditTreeOp(op, nil)
	r.log.Debug("published a move", "from", from, "to", to)
}

// relocate moves the entries and records of a subtree. It returns the number of live entries.
func (r *Replica) relocate(from, to string, by reconcile.Author) (n int) {
	op, paths := operation{r: r, by: by}, []string{from}
	for path := range r.tree.All(from) {
		dir := dirOf(path)
		for dir != from && r.tree.Get(dir) == nil && !slices.Contains(paths[max(0, len(paths)-64):], dir) { // implied
			paths = append(paths, dir)
			dir = dirOf(dir)
		}
		paths = append(paths, path)
	}
	for _, path := range paths {
		there := to + path[len(from):]
		e := r.tree.Get(path)
		rec := r.catalog.Record(path)
		if e.Live() && e.Kind == merkle.File && rec != nil && rec.Blocks() == nil && e.Size > 0 {
			// The index has them under the old name. Those of a file that is not downloaded may be outdated.
			if list, _ := r.catalog.BlockList(path); rec.Disk().Kind != 0 || list.Root() == e.Content {
				rec.SetBlocks(list)
			}
		}
		if e.Live() {
			stood := r.tree.Get(there)
			r.setSyncedSilently(there, op.after(stood, reconcile.Moved(e, stood, by)))
			r.setSyncedSilently(path, op.deletion(e))
			n++
		}
		if rec != nil && rec.Disk().Kind != 0 {
			r.catalog.SetRecord(there, rec)
			r.catalog.SetRecord(path, new(catalog.Record))
			r.ownWrites.Drop(path)
			r.markChanged(there)
			r.markChanged(path)
		}
		r.relocateMarks(path, there)
	}
	r.pins.Move(from, to, r.tree.Get(to).IsDir())
	r.noteMovedFar(from, to)
	r.rules.Forget(from)
	r.rules.Forget(to)
	return n
}

// relocateMarks moves the state of a path that is not in its record.
func (r *Replica) relocateMarks(path, there string) {
	r.problem(path, "", "")
	r.noteVacated(path)
	if r.isShelved(path) { // its new name is tried
		r.dropDisk(path)
		r.paths.mark(there, leavingShelf)
		r.loop.WakeIn(0)
	}
	if p := r.at(path).refusal; p != nil {
		r.paths.setRefusal(path, nil)
		r.paths.setRefusal(there, &control.Problem{Path: there, Cause: p.Cause, Remedy: p.Remedy, Since: p.Since})
	}
	r.reread.Move(path, there)
	for _, f := range [...]fact{deletePending, mtimeDue, leftBehind} {
		if r.at(path).is(f) {
			r.paths.unmark(path, f)
			r.paths.mark(there, f)
		}
	}
	r.bases.Moved(path, there)
}

// author returns the author of an operation that p has sent.
func author(p *peer, node merkle.NodeID, stamp merkle.Stamp, token merkle.Token) reconcile.Author {
	if node.IsZero() {
		node = p.ID
	}
	return reconcile.Author{Node: node, Stamp: stamp, Token: token}
}

// setUncertain takes the uncertainty of the author from a message. u is nil if the message has none.
func (op *treeOp) setUncertain(u *syncproto.Uncertain) {
	if u != nil {
		op.state, op.by.Uncertain = u.State, reconcile.Uncertainty{Since: u.Since, First: u.First}
	}
}
