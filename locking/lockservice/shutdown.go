package lockservice

import (
	"context"
	"time"

	"resonate/locking"
)

// This file releases a node's locks when it stops, so that the others need not wait until its session expires.
// handover.go passes on its vote.

const (
	releaseAllTimeout = time.Second            // limit for ReleaseAll, which delays shutdown
	useEndTimeout     = 500 * time.Millisecond // the part of releaseAllTimeout for waiting for uses to end
)

// ReleaseAll closes this node's session before shutdown. That releases its claims at once, with their versions, instead
// of when the session expires. If this node is the leader, it transfers the leadership; a sole voter hands over its
// vote. Nothing is granted to this node afterwards. ReleaseAll returns when it is done, or when another node has not
// answered for about a second. Run must keep running until then.
func (d *Service) ReleaseAll() {
	ctx, cancel := context.WithTimeout(d.ctx, releaseAllTimeout)
	defer cancel()
	d.rejectRequests()
	d.setLeaving(+1)
	d.mu.Lock()
	reachesLeader := d.server != nil || d.towardsLeader() != nil
	d.mu.Unlock()
	if !reachesLeader {
		return
	}
	using, done := context.WithTimeout(ctx, useEndTimeout)
	d.waitUntil(using, func() bool { return !d.holder.InUse() })
	done()
	if d.c.Leave != nil {
		d.releaseWithVersions()
		d.waitUntil(ctx, d.holder.Settled)
	}
	d.close()
	d.waitUntil(ctx, d.holder.Settled)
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

// rejectRequests rejects new requests, and notifies everyone who waits for or holds a lock that the lock service is
// closing.
func (d *Service) rejectRequests() {
	now := d.now()
	d.mu.Lock()
	d.closed = true
	ended := d.waiters
	d.waiters = make(map[locking.RequestID]*waiter)
	for id, w := range ended {
		if d.holder.Waits(id) { // a lock that was granted may have been renewed through another node
			d.cancelRequest(now, id, w.callerChoseID)
		}
	}
	d.mu.Unlock()
	d.wake()
	for _, w := range ended {
		w.end(RequestUpdate{Err: ErrEnded})
		if w.ended != nil {
			w.ended.Cause = locking.Closed
			close(w.ended.Done)
		}
	}
}

// releaseWithVersions releases all claims bound to the session, and reports their versions.
func (d *Service) releaseWithVersions() {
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

// close closes this node's session with the lock table, and reports the claims that end with it.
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

// A condition is one pending call of waitUntil.
type condition struct {
	holds func() bool // called with the lock service's mutex held
	done  chan struct{}
}

// signalIfMet ends the wait if the condition holds, and reports whether it does.
func (s *condition) signalIfMet() bool {
	if !s.holds() {
		return false
	}
	close(s.done)
	return true
}

// waitUntil waits until holds returns true, or ctx ends. The loop calls holds after each turn, with the mutex held.
func (d *Service) waitUntil(ctx context.Context, holds func() bool) {
	s := &condition{func() bool { return ctx.Err() != nil || holds() }, make(chan struct{})}
	d.mu.Lock()
	d.conditions = append(d.conditions, s)
	d.mu.Unlock()
	d.wake()
	select {
	case <-s.done:
	case <-ctx.Done():
	}
}
