package lockservice

import (
	"context"
	"encoding/hex"
	"errors"
	"time"

	"resonate/locking"
)

// This file passes the leader's messages to this node's holder, and the holder's events to the callers that wait for
// them. The package comment has the way of a request.

// handleEvent dispatches an event of the holder. The caller does not hold the mutex.
func (d *Service) handleEvent(e locking.Event) {
	if e.Result != nil && e.Result.Blocker != nil {
		e.Result = new(*e.Result)
		e.Result.Blocker = new(d.withHostName(*e.Result.Blocker))
	}
	switch e.What {
	case locking.Got:
		d.granted(e)
	case locking.Refusal:
		d.answered(e.Request, RequestUpdate{Err: refusalOf(e)})
	case locking.Waiting:
		d.queued(e)
	case locking.Lost:
		d.lost(e)
	case locking.Ended:
		d.freed(e)
	case locking.Extended:
		d.extended(e.Request)
	case locking.Give:
		d.note(LockEvent{Holding: e.Holding, What: NoteRecalled, Given: e.Scopes})
		d.wg.Go(func() { d.give(e) })
	}
}

// ErrDeadlock refuses a locking.Upgrade: another node that shares the lock already waits for this one to release it.
// It also ends AwaitDeadlock.
var ErrDeadlock = errors.New("another node that shares the lock is waiting to change the file, too")

func refusalOf(e locking.Event) error {
	if e.Cause == locking.TimedOut && e.By == locking.Deadlock {
		return ErrDeadlock
	}
	return &RefusedError{e.Result.Reason, e.Cause, e.Result.Blocker}
}

// granted delivers a grant to its waiter, and reports it to Config.Note for the audit log. A claim that this node has
// found in the table after a restart, such as a check-out, has no waiter, and the previous process has already reported
// it.
func (d *Service) granted(e locking.Event) {
	d.mu.Lock()
	known := d.waiters[e.Request] != nil
	d.mu.Unlock()
	if known {
		d.note(LockEvent{Holding: e.Holding, What: NoteGranted})
	}
	d.answered(e.Request, RequestUpdate{Grant: e.Result.Grant})
}

// answered delivers the outcome of a request for a lock to its waiter.
func (d *Service) answered(id locking.RequestID, o RequestUpdate) {
	d.mu.Lock()
	w := d.waiters[id]
	if w != nil && (w.notify != nil || o.Err != nil) {
		delete(d.waiters, id)
	}
	d.mu.Unlock()
	if w != nil {
		w.end(o)
	}
}

// queued reports to the caller of Ask that its request is queued. For Lock, it only records the blocker.
func (d *Service) queued(e locking.Event) {
	d.mu.Lock()
	w := d.waiters[e.Request]
	if w != nil {
		w.blocker = e.Result.Blocker
	}
	d.mu.Unlock()
	if w != nil && w.notify != nil {
		w.notify(RequestUpdate{Blocker: e.Result.Blocker})
	}
}

// lost reports that a held claim has ended without an Unlock: to Config.Note, and to the caller of Lock, if there is
// one.
func (d *Service) lost(e locking.Event) {
	d.mu.Lock()
	w := d.waiters[e.Request]
	delete(d.waiters, e.Request)
	closed := d.closed
	d.mu.Unlock()
	if !closed { // once the service is closed, ReleaseAll reports it
		n := LockEvent{Holding: e.Holding, What: NoteEnded, Cause: e.Cause, By: e.By}
		if n.Cause == locking.Closed { // the table has started a new generation
			n.Cause = locking.Expired
		}
		d.note(n)
	}
	if w != nil && w.ended != nil {
		about := []any{"lock", hex.EncodeToString(e.Request[:]), "because", e.Cause.String()}
		if len(e.Holding.Scopes) > 0 {
			about[1] = e.Holding.Scopes[0].String()
		}
		if e.By != "" {
			about = append(about, "by", e.By)
		}
		d.log.Warn("a lock is no longer held", about...)
		w.ended.Cause, w.ended.By = e.Cause, e.By
		close(w.ended.Done)
	}
}

// extended notifies the callers of Renew that the TTL has restarted.
func (d *Service) extended(id locking.RequestID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if w := d.waiters[id]; w != nil {
		for _, c := range w.renewed {
			close(c)
		}
		w.renewed = nil
	}
}

// toHolder passes a message of the leader to this node's holder. The caller holds the mutex.
func (d *Service) toHolder(now time.Duration, m locking.Message) {
	var work func(context.Context)
	if recall, ok := m.(*locking.Recall); ok && d.c.BeforeRecall != nil {
		work = d.c.BeforeRecall(recall.Needed)
	}
	if work == nil {
		d.holder.Receive(now, m)
		return
	}
	d.wg.Go(func() {
		work(d.ctx)
		now := d.now()
		d.mu.Lock()
		d.holder.Receive(now, m)
		d.mu.Unlock()
		d.wake()
	})
}

// give releases the recalled scopes of a Give event, and reports their current versions for the next holder.
func (d *Service) give(e locking.Event) {
	d.mu.Lock()
	seen := d.holder.HighestIndex()
	d.mu.Unlock()
	var left []locking.LastVersion
	if d.c.Leave != nil {
		left = d.c.Leave(e.Scopes)
	}
	now := d.now()
	d.mu.Lock()
	err := d.holder.Give(now, e.Request, left, seen)
	d.mu.Unlock()
	if err != nil {
		d.log.Warn("cannot release a recalled delegation", "cause", err)
	}
	d.wake()
}

// freed notifies the callers of Free that a claim has left the table.
func (d *Service) freed(e locking.Event) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, over := range d.freeWaiters[e.Request] {
		over <- e.Result.Reason
	}
	delete(d.freeWaiters, e.Request)
}
