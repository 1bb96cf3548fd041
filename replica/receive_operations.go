package replica

import (
	"context"
	"time"

	"resonate/folder"
	"resonate/index"
	"resonate/locking"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/flush"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/state/intent"
	"resonate/replica/internal/core/state/lineage"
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
func (q *delivery) deliver(ctx context.Context, r *Replica, p *peer, m syncproto.Message) (err error) {
	_, isMove := m.(*syncproto.Move)
	removal, isRemoval := m.(*syncproto.RemoveAll)
	if q.afterMove && !isMove {
		if err := r.loop.Await(ctx, r.notes.TriedMessages); err != nil {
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
		case <-r.loop.Ended():
			return ErrStopped
		}
	}
	switch {
	case isMove:
		r.loop.Post(func() { r.handleOrClose(p, m) })
		return nil
	case isRemoval:
		o := &queuedRemoval{message: removal, done: make(chan struct{})}
		q.last = o.done
		q.unawaited++
		return r.loop.Do(ctx, func() { q.addRemoval(r, p, o) })
	}
	if stopped := r.loop.Do(ctx, func() { err = r.sessions.Handle(p, m) }); stopped != nil {
		return stopped
	}
	return err
}

// handleOrClose handles a message for which the reader does not wait.
func (r *Replica) handleOrClose(p *peer, m syncproto.Message) {
	if err := r.sessions.Handle(p, m); err != nil {
		p.Close(err)
	}
}

// addRemoval queues a deletion. One that depends on an earlier one is not known well enough for an intent yet.
func (q *delivery) addRemoval(r *Replica, p *peer, o *queuedRemoval) {
	q.removals = append(q.removals, o)
	op := removalOf(p, o.message)
	if r.flusher != nil && r.o.Mode != Send && folder.Allowed(op.from) == nil && r.canDeriveRemoval(op) {
		if i := r.intentOf(op); r.placer.Intend(i) == nil {
			r.flusher.Add(flush.Request{Done: func(err error) {
				o.ready = true
				if err == nil {
					o.intent = &i
				}
				q.runRemovals(r, p)
			}})
			return
		}
	}
	o.ready = true
	q.runRemovals(r, p)
}

// runRemovals carries out the deletions at the front that are ready.
func (q *delivery) runRemovals(r *Replica, p *peer) {
	for len(q.removals) > 0 && q.removals[0].ready {
		o := q.removals[0]
		q.removals = q.removals[1:]
		if o.intent == nil || !r.isConnected(p) {
			r.handleOrClose(p, o.message)
		} else if err := r.handleRemoveAll(p, o.message, o.intent); err != nil {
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
func (r *Replica) canDeriveRemoval(op *treeOp) bool {
	if r.unclean || !r.catalog.Scanned() || op.by.Node == r.self || r.tree.State(op.from) != op.state || !r.tree.Get(op.from).Live() {
		return false
	}
	return len(r.reread.Below(op.from, reread.Boot)) == 0 && !r.paths.any(inbound, folder.Below(op.from)) && r.mayApplyWhole(op)
}

// handleRemoveAll applies a peer's recursive deletion with one rename(2), or else path by path. flushed is its intent,
// if that is durable already.
func (r *Replica) handleRemoveAll(p *peer, m *syncproto.RemoveAll, flushed *index.Intent) error {
	if err := folder.Allowed(m.Path); err != nil {
		return err
	}
	op := removalOf(p, m)
	op.flushed = flushed
	switch {
	case !r.canDeriveRemoval(op), r.passesLock(op):
		r.sessions.Send(p, &syncproto.Expand{Seq: op.seq})
	case op.deletesInGit(), !r.removeWhole(op):
		r.enqueueDeletions(p, op)
	default:
		r.appliedTreeOp(op, p)
		p.Ack(op.seq)
	}
	return nil
}

// appliedTreeOp audits and forwards an operation that was carried out as one. from is the peer that has sent it.
func (r *Replica) appliedTreeOp(op *treeOp, from *peer) {
	r.expected.Touch(op.from)
	r.expected.Touch(op.to)
	r.auditTreeOp(op, from)
	r.announceTreeOp(op, from)
}

// intentOf returns the intent of an operation that this node can derive.
func (r *Replica) intentOf(o *treeOp) index.Intent {
	from := r.tree.Get(o.from)
	if o.to == "" {
		away := folder.KeptPath(o.from, time.Now())
		tombstone := lineage.InIntent(reconcile.Publish(from, nil, o.by), o.by)
		return intent.RemoveTree(o.from, tombstone, r.catalog.CurrentDisk(o.from), away)
	}
	via := ""
	if r.isCaseRename(o) {
		via = r.folder.TempName()
	}
	moved := lineage.InIntent(reconcile.Moved(from, r.tree.Get(o.to), o.by), o.by)
	i := intent.Move(o.from, o.to, moved, r.catalog.LastDisk(o.from), via)
	if o.note != nil {
		i.Note = o.note.Entry
	}
	return i
}

// intendTreeOp logs the intent of an operation that is about to be carried out, and ensures that one is durable.
func (r *Replica) intendTreeOp(o *treeOp) (index.Intent, error) {
	i := r.intentOf(o)
	ahead := o.flushed != nil && (o.flushed.Temp == "") == (i.Temp == "")
	if ahead {
		i.Temp = o.flushed.Temp
	}
	if err := r.placer.Intend(i); err != nil || ahead {
		return i, err
	}
	return i, r.flusher.Now()
}

// passesLock reports whether a peer's operation was made without a lock, and affects what is locked here.
func (r *Replica) passesLock(op *treeOp) bool {
	if op.by.Token != (merkle.Token{}) {
		return false
	}
	_, held := r.mountLocks.ProgramToken(locking.Scope{Kind: locking.Tree, Path: op.from})
	return held || r.own.Overlaps(op.from)
}
