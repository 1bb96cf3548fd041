package lockservice

import (
	"context"
	"time"

	"resonate/locking"
)

const (
	maxLettingGo = time.Second            // limit for ReleaseAll, which delays shutdown
	maxInUse     = 500 * time.Millisecond // the part of it spent waiting for uses to end
)

// ReleaseAll closes this node's session before shutdown. That releases its claims at once, with their versions, instead
// of when the session expires. If this node is the leader, it transfers the leadership; a sole voter hands over its
// vote. Nothing is granted to this node afterwards. ReleaseAll returns when it is done, or when another node has not
// answered for about a second. Run must keep running until then.
func (d *Service) ReleaseAll() {
	ctx, cancel := context.WithTimeout(d.ctx, maxLettingGo)
	defer cancel()
	d.refuse()
	d.setLeaving(+1)
	d.mu.Lock()
	heard := d.server != nil || d.towardsLeader() != nil
	d.mu.Unlock()
	if !heard {
		return
	}
	using, done := context.WithTimeout(ctx, maxInUse)
	d.settle(using, func() bool { return !d.holder.InUse() })
	done()
	if d.c.Leave != nil {
		d.leaveAll()
		d.settle(ctx, d.holder.Settled)
	}
	d.close()
	d.settle(ctx, d.holder.Settled)
	d.resign(ctx)
}

// Ends reports whether ReleaseAll was called or Run has ended.
func (d *Service) Ends() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.closed
}

// Done returns a channel that is closed when the lock service has stopped.
func (d *Service) Done() <-chan struct{} { return d.ctx.Done() }

// refuse rejects new requests, and notifies everyone who waits for or holds a lock that the lock service is closing.
func (d *Service) refuse() {
	now := d.now()
	d.mu.Lock()
	d.closed = true
	ended := d.waiters
	d.waiters = make(map[locking.RequestID]*waiter)
	for id, w := range ended {
		if d.holder.Waits(id) { // a lock that was granted may have been renewed through another node
			d.takeBack(now, id, w.named)
		}
	}
	d.mu.Unlock()
	d.wake()
	for _, w := range ended {
		w.end(RequestUpdate{Err: ErrEnded})
		if w.over != nil {
			w.over.Cause = locking.Closed
			close(w.over.Done)
		}
	}
}

// leaveAll releases all claims bound to the session, and reports their versions.
func (d *Service) leaveAll() {
	d.mu.Lock()
	held, seen := d.holder.Held(), d.holder.HighestIndex()
	d.mu.Unlock()
	for _, h := range held {
		var left []locking.LastVersion
		if h.Mode == locking.Exclusive {
			left = d.c.Leave(h.Scopes)
		}
		if err := d.release(h.Request, left, seen, locking.Closed); err != nil {
			d.log.Warn("cannot report the versions written under a lock", "cause", err)
		}
	}
}

// close closes the session, and reports the claims that end with it.
func (d *Service) close() {
	now := d.now()
	d.mu.Lock()
	held := d.holder.Held()
	d.holder.Close(now)
	d.mu.Unlock()
	for _, h := range held {
		d.note(LockEvent{Holding: h, What: NoteEnded, Cause: locking.Closed})
	}
}

// A condition is a condition that a goroutine waits for.
type condition struct {
	is   func() bool // called with the lock service's mutex held
	done chan struct{}
}

// over ends the wait if the condition holds, and reports whether it does.
func (s *condition) over() bool {
	if !s.is() {
		return false
	}
	close(s.done)
	return true
}

// settle waits until a condition holds, or ctx ends.
func (d *Service) settle(ctx context.Context, is func() bool) {
	s := &condition{func() bool { return ctx.Err() != nil || is() }, make(chan struct{})}
	d.mu.Lock()
	d.settled = append(d.settled, s)
	d.mu.Unlock()
	d.wake()
	select {
	case <-s.done:
	case <-ctx.Done():
	}
}
