package replica

import (
	"context"
	"time"

	"resonate/internal/engine/disk/flush"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/intent"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
	"resonate/syncproto"
)

// A peer can send a move or a recursive deletion as one operation, which this node repeats with one rename. The
// operation's intent must be durable first, and a flush for each of a thousand operations would be slow.
//
// So the goroutine that reads a session does not wait for an operation as long as more of the same kind follow, and
// they share a flush. Any other message waits until the earlier operations have been tried, which keeps the peer's
// order. Moves are queued in package moves. Deletions are queued here, and applied by receive_remove.go.

// maxRemovals is how many recursive deletions of one peer may wait for their intents to be flushed to disk.
const maxRemovals = 1024

// A delivery hands the messages of one session from its reading goroutine to the loop, in order.
type delivery struct {
	// removals has the recursive deletions that are not carried out yet. Only the loop uses it.
	removals []*queuedRemoval

	// Only the reading goroutine uses these fields.
	afterMove bool          // the last message was a move
	unawaited int           // how many deletions it has queued since it last waited
	last      chan struct{} // closed when the last of those is done; nil if there is none
}

// A queuedRemoval is a peer's recursive deletion that waits for the flush of its intent, or for earlier deletions.
type queuedRemoval struct {
	message *syncproto.RemoveAll
	// intent is set once the intent is durable. It stays nil if none could be logged in advance.
	intent *index.Intent
	// ready is true if the deletion no longer waits for its intent to be flushed to disk.
	ready bool
	// done is closed when the deletion has been handled.
	done chan struct{}
}

// deliver hands m to the loop. It runs on the session's reading goroutine. For a move or a recursive deletion it does
// not wait for the result. For any other message it returns when the loop has handled it.
func (q *delivery) deliver(ctx context.Context, rc *receiver, p *peer, m syncproto.Message) (err error) {
	_, isMove := m.(*syncproto.Move)
	removal, isRemoval := m.(*syncproto.RemoveAll)
	if q.afterMove && !isMove {
		if err := rc.loop.Await(ctx, rc.notes.TriedMessages); err != nil {
			return err
		}
	}
	q.afterMove = isMove
	if q.last != nil && (!isRemoval || q.unawaited == maxRemovals) {
		select {
		case <-q.last:
			q.last, q.unawaited = nil, 0
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-rc.loop.Ended():
			return ErrStopped
		}
	}
	switch {
	case isMove:
		rc.loop.Post(func() { rc.handleOrClose(p, m) })
		return nil
	case isRemoval:
		o := &queuedRemoval{message: removal, done: make(chan struct{})}
		q.last = o.done
		q.unawaited++
		return rc.loop.Do(ctx, func() { q.addRemoval(rc, p, o) })
	}
	if stopped := rc.loop.Do(ctx, func() { err = rc.sessions.Handle(p, m) }); stopped != nil {
		return stopped
	}
	return err
}

// handleOrClose handles a message whose result the reading goroutine does not wait for. It therefore closes the session
// itself after an error.
func (rc *receiver) handleOrClose(p *peer, m syncproto.Message) {
	if err := rc.sessions.Handle(p, m); err != nil {
		p.Close(err)
	}
}

// addRemoval queues a recursive deletion, and starts to flush its intent. If the deletion cannot be derived yet, as
// when it depends on an earlier one, no intent is logged until its turn comes.
func (q *delivery) addRemoval(rc *receiver, p *peer, o *queuedRemoval) {
	q.removals = append(q.removals, o)
	op := removalOf(p, o.message)
	if rc.flusher != nil && rc.o.Mode != Send && folder.Allowed(op.from) == nil && rc.canDeriveRemoval(op) {
		if i := rc.intentOf(op); rc.placer.Intend(i) == nil {
			rc.flusher.Add(flush.Request{Done: func(err error) {
				o.ready = true
				if err == nil {
					o.intent = &i
				}
				q.runRemovals(rc, p)
			}})
			return
		}
	}
	o.ready = true
	q.runRemovals(rc, p)
}

// runRemovals carries out the queued deletions in order, up to the first that still waits for its flush.
func (q *delivery) runRemovals(rc *receiver, p *peer) {
	for len(q.removals) > 0 && q.removals[0].ready {
		o := q.removals[0]
		q.removals = q.removals[1:]
		if o.intent == nil || !rc.isConnected(p) {
			rc.handleOrClose(p, o.message)
		} else if err := rc.handleRemoveAll(p, o.message, o.intent); err != nil {
			p.Close(err)
		}
		close(o.done)
	}
}

// removalOf converts p's message to an operation.
func removalOf(p *peer, m *syncproto.RemoveAll) *treeOp {
	op := &treeOp{seq: m.Seq, from: m.Path, state: m.State, by: author(p, m.Author, m.Stamp, m.Token)}
	op.setUncertain(m.Uncertain)
	return op
}

// canDeriveRemoval reports whether this node can compute the tombstones of a recursive deletion by itself. Its subtree
// must be exactly the one that the author deleted, and have no pending work.
func (rc *receiver) canDeriveRemoval(op *treeOp) bool {
	if rc.unclean || !rc.catalog.Scanned() || op.by.Node == rc.self || rc.tree.State(op.from) != op.state || !rc.tree.Get(op.from).Live() {
		return false
	}
	return len(rc.reread.Below(op.from, reread.Boot)) == 0 && !rc.paths.any(inbound, folder.Below(op.from)) && rc.mayApplyWhole(op)
}

// handleRemoveAll handles a peer's recursive deletion. If this node cannot derive the tombstones, or the deletion
// bypasses a lock that is held here, it asks the peer to announce them one by one. Otherwise it moves the directory to
// the history with one rename(2) or, failing that, queues a deletion for each path. flushed is the intent if that is
// durable already, or nil.
func (rc *receiver) handleRemoveAll(p *peer, m *syncproto.RemoveAll, flushed *index.Intent) error {
	if err := folder.Allowed(m.Path); err != nil {
		return err
	}
	op := removalOf(p, m)
	op.flushed = flushed
	switch {
	case !rc.canDeriveRemoval(op), rc.passesLock(op):
		rc.sessions.Send(p, &syncproto.Expand{Seq: op.seq})
	case op.deletesInGit(), rc.backlog.deletionOrder.precede(p), !rc.removeWhole(op):
		rc.enqueueDeletions(p, op)
	default:
		rc.appliedTreeOp(op, p)
		p.Ack(op.seq)
	}
	return nil
}

// appliedTreeOp records in the audit log an operation that was applied as a whole, and forwards it to the other peers.
// from is the peer that has sent it.
func (rc *receiver) appliedTreeOp(op *treeOp, from *peer) {
	rc.closeToOpen.Touch(op.from)
	rc.closeToOpen.Touch(op.to)
	rc.auditTreeOp(op, from)
	rc.announceTreeOp(op, from)
}

// intentOf returns the intent of a move or a recursive deletion. The tree must still be as it was before the operation.
func (rc *receiver) intentOf(o *treeOp) index.Intent {
	from := rc.tree.Get(o.from)
	if o.to == "" {
		away := historydir.KeptPath(o.from, time.Now())
		tombstone := lostversions.InIntent(reconcile.Publish(from, nil, o.by), o.by)
		return intent.RemoveTree(o.from, tombstone, rc.catalog.CurrentDisk(o.from), away)
	}
	via := ""
	if rc.isCaseRename(o) {
		via = rc.folder.TempName()
	}
	moved := lostversions.InIntent(reconcile.Moved(from, rc.tree.Get(o.to), o.by), o.by)
	i := intent.Move(o.from, o.to, moved, rc.catalog.LastDisk(o.from), via)
	if o.note != nil {
		i.Note = o.note.Entry
	}
	return i
}

// intendTreeOp logs the intent of a move or recursive deletion that is about to be carried out, and returns it. It
// waits until the intent is on disk, unless a matching one was flushed in advance.
func (rc *receiver) intendTreeOp(o *treeOp) (index.Intent, error) {
	i := rc.intentOf(o)
	ahead := o.flushed != nil && (o.flushed.Temp == "") == (i.Temp == "")
	if ahead {
		i.Temp = o.flushed.Temp
	}
	if err := rc.placer.Intend(i); err != nil || ahead {
		return i, err
	}
	return i, rc.flusher.Now()
}

// passesLock reports whether a peer's operation was made without a lock, and affects a path that a user or program has
// locked here. Such an operation must be applied path by path, so that keepDocument can defend the locked file.
func (rc *receiver) passesLock(op *treeOp) bool {
	if op.by.Token != (merkle.Token{}) {
		return false
	}
	_, held := rc.mountLocks.ProgramToken(locking.Scope{Kind: locking.Tree, Path: op.from})
	return held || rc.own.Overlaps(op.from)
}
