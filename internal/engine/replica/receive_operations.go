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

// A peer's move or recursive deletion is carried out when its intent is on the disk. The reader of the session reads on
// meanwhile, as long as more of the same kind follow, so that a burst of them shares a flush. Any other message waits
// for them. Moves are queued with the notes, in package moves, and deletions here.

// maxRemovals is how many recursive deletions of one peer may wait for a flush.
const maxRemovals = 1024

// A delivery hands the messages of one session to the loop, in order.
type delivery struct {
	removals []*queuedRemoval // the loop's

	// These are the reader's.
	afterMove bool          // the last message was a move
	unawaited int           // how many removals were added since it last waited
	last      chan struct{} // closed when the last one is done
}

type queuedRemoval struct {
	message *syncproto.RemoveAll
	intent  *index.Intent // nil: none was logged ahead
	ready   bool
	done    chan struct{}
}

// deliver hands a message to the loop. It returns when that is taken in, or queued as an operation.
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

// handleOrClose handles a message for which the reader does not wait.
func (rc *receiver) handleOrClose(p *peer, m syncproto.Message) {
	if err := rc.sessions.Handle(p, m); err != nil {
		p.Close(err)
	}
}

// addRemoval queues a deletion. One that depends on an earlier one is not known well enough for an intent yet.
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

// runRemovals carries out the deletions at the front that are ready.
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

func removalOf(p *peer, m *syncproto.RemoveAll) *treeOp {
	op := &treeOp{seq: m.Seq, from: m.Path, state: m.State, by: author(p, m.Author, m.Stamp, m.Token)}
	op.setUncertain(m.Uncertain)
	return op
}

// canDeriveRemoval reports whether the subtree of a recursive deletion is as its author had it, and nothing is pending.
func (rc *receiver) canDeriveRemoval(op *treeOp) bool {
	if rc.unclean || !rc.catalog.Scanned() || op.by.Node == rc.self || rc.tree.State(op.from) != op.state || !rc.tree.Get(op.from).Live() {
		return false
	}
	return len(rc.reread.Below(op.from, reread.Boot)) == 0 && !rc.paths.any(inbound, folder.Below(op.from)) && rc.mayApplyWhole(op)
}

// handleRemoveAll applies a peer's recursive deletion with one rename(2), or else path by path. flushed is its intent,
// if that is durable already.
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

// appliedTreeOp audits and forwards an operation that was carried out as one. from is the peer that has sent it.
func (rc *receiver) appliedTreeOp(op *treeOp, from *peer) {
	rc.closeToOpen.Touch(op.from)
	rc.closeToOpen.Touch(op.to)
	rc.auditTreeOp(op, from)
	rc.announceTreeOp(op, from)
}

// intentOf returns the intent of an operation that this node can derive.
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

// intendTreeOp logs the intent of an operation that is about to be carried out, and ensures that one is durable.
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

// passesLock reports whether a peer's operation was made without a lock, and affects what is locked here.
func (rc *receiver) passesLock(op *treeOp) bool {
	if op.by.Token != (merkle.Token{}) {
		return false
	}
	_, held := rc.mountLocks.ProgramToken(locking.Scope{Kind: locking.Tree, Path: op.from})
	return held || rc.own.Overlaps(op.from)
}
