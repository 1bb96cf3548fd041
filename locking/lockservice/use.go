package lockservice

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/locking"
)

// This file has the methods by which the rest of the program takes and releases locks. There are two kinds:
//
//   - Delegations, for a node's own changes. Use succeeds without a message if the node has one. Otherwise Ask
//     requests one, and reports the outcome to a callback. Check confirms the lock, and EndUse ends the use.
//   - Explicit locks, for users and scripts. Lock blocks until the grant. Renew, Unlock, Free and Force follow.
//
// The package comment has the way of a request.

// Use starts a use of a path or tree under a delegation that this node already holds, without sending a message. If it
// succeeds, the caller must call EndUse. If there is no such delegation, it returns false: call Ask then.
func (d *Service) Use(s locking.Scope) (locking.Token, bool) {
	now := d.useTime()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return locking.Token{}, false
	}
	d.noticeSuspend(now)
	return d.holder.Use(now, s)
}

// EndUse ends uses started by Use or by a grant of Ask.
func (d *Service) EndUse(scopes ...locking.Scope) {
	d.mu.Lock()
	d.holder.EndUse(scopes...)
	due := d.holder.Due()
	d.mu.Unlock()
	if due { // usually false
		d.wake()
	}
}

// NarrowUse replaces uses of scopes by uses of parts of them. The caller must call EndUse for the parts.
func (d *Service) NarrowUse(scopes, parts []locking.Scope) {
	d.mu.Lock()
	d.holder.NarrowUse(scopes, parts)
	d.mu.Unlock()
	d.wake()
}

// Check reports whether this node still has a valid lock on s that continues token, the token under which a use of s
// began.
func (d *Service) Check(s locking.Scope, token locking.Token) bool {
	now := d.useTime()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.noticeSuspend(now)
	return d.holder.Check(now, s, token)
}

// Guaranteed reports whether this node's lease is valid, which every lock needs. It is false if this node is about to
// give up its table for another node's, because a lock in it would not exclude anyone there.
func (d *Service) Guaranteed() bool {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.noticeSuspend(now)
	return d.holder.LeaseValid(now) && !slices.ContainsFunc(d.peersInOtherTables(), d.yieldsTo)
}

// RequestUpdate is an update on a request for a delegation.
type RequestUpdate struct {
	Grant   *locking.Grant // granted: each scope is in use until EndUse is called for it
	Err     error          // failed
	Blocker *locking.Claim // if neither is set: the claim that it waits for, or nil if unknown
}

// Over reports whether this is the final update.
func (a RequestUpdate) Over() bool { return a.Grant != nil || a.Err != nil }

// Ask requests the widest possible delegation around the sorted scopes. It calls onAnswer with each update, until one
// is Over. onAnswer is called without any lock, and must not block.
func (d *Service) Ask(scopes []locking.Scope, wait time.Duration, onAnswer func(RequestUpdate)) (locking.RequestID, error) {
	return d.request(onAnswer, func(now time.Duration) (locking.RequestID, error) {
		if d.leaving > 0 { // ask for no wide delegation: it could not be recalled during the sleep or pause
			return d.holder.Lock(now, &locking.Acquire{Scopes: scopes, Delegation: true, Wait: wait})
		}
		return d.holder.Ask(now, scopes, wait)
	})
}

// AskFor requests a lock for a program in a mount, and calls onAnswer with each update, as Ask does. c comes from
// locking.Upgrade, locking.SharedByProgram or locking.Regain. The grant of a shared lock begins no use, and is released
// by EndShared.
func (d *Service) AskFor(c *locking.Acquire, onAnswer func(RequestUpdate)) (locking.RequestID, error) {
	return d.request(onAnswer, func(now time.Duration) (locking.RequestID, error) { return d.holder.Lock(now, c) })
}

// EndShared releases the shared lock of a program. It does not block.
func (d *Service) EndShared(id locking.RequestID) { d.Discard(id) }

// Discard releases a claim under which nothing was changed. It does not block.
func (d *Service) Discard(id locking.RequestID) {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = d.holder.Unlock(now, id, nil, 0) // cannot fail with only an ID
	d.wake()
}

// Unbroken reports whether no other node has held a program's lock between its expiry and g, the grant that has taken
// it again (locking.Regain). expired is the token under which the program held it.
func (d *Service) Unbroken(expired locking.Token, g *locking.Grant) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.holder.IsContinuous(expired, g)
}

// Declare gives the use of s a claim of its own, which shows all nodes that a program has locked s. The claim ends with
// the use.
func (d *Service) Declare(s locking.Scope, owner string) {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.holder.Declare(now, s, owner)
		d.wake()
	}
}

// request calls send with the mutex held, and passes the updates of its request to onAnswer.
func (d *Service) request(onAnswer func(RequestUpdate), send func(now time.Duration) (locking.RequestID, error)) (locking.RequestID, error) {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return locking.RequestID{}, ErrEnded
	}
	d.noticeSuspend(now)
	id, err := send(now)
	if err != nil {
		return id, err
	}
	d.waiters[id] = &waiter{notify: onAnswer}
	d.wake()
	return id, nil
}

// Refresh makes a queued request of Ask report its current blocker. The table does not report a change of blocker by
// itself.
func (d *Service) Refresh(id locking.RequestID) {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.holder.Refresh(now, id)
	d.wake()
}

// Cancel cancels a request made by Ask. It returns false if the answer has already arrived. That answer is still
// delivered, and the caller must end the uses of a grant, even if the grant has been lost since.
func (d *Service) Cancel(id locking.RequestID) bool {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.waiters[id] == nil || !d.holder.Waits(id) {
		return false
	}
	delete(d.waiters, id)
	d.holder.Cancel(now, id)
	d.wake()
	return true
}

// A waiter waits for the outcome of a request for a lock.
type waiter struct {
	notify        func(RequestUpdate) // for Ask
	got           chan RequestUpdate  // for Lock; capacity 1
	ended         *Ended              // for Lock
	callerChoseID bool                // for Lock: the caller chose the request ID
	blocker       *locking.Claim      // for Lock: the last reported blocker, or nil
	renewed       []chan struct{}     // for Renew: closed when the TTL has restarted
}

// Ended signals that a lock has ended other than by Unlock, and says why.
type Ended struct {
	Done  chan struct{} // closed when the lock ends
	Cause locking.Cause // valid when Done is closed
	By    string        // for a forced release: who did it, and why
}

// end passes the final outcome of the request to the caller that waits for it.
func (w *waiter) end(o RequestUpdate) {
	if w.notify != nil {
		w.notify(o)
		return
	}
	trySend(w.got, o)
}

// A RefusedError says why a lock was refused.
type RefusedError struct {
	Reason  locking.Reason
	Cause   locking.Cause  // TimedOut if the wait expired
	Blocker *locking.Claim // the blocking claim; nil if there is none, or it is unknown
}

func (e *RefusedError) Error() string {
	if e.Blocker != nil {
		return fmt.Sprintf("lock refused: %v (held by %s)", e.Reason, e.Blocker.Host)
	}
	return fmt.Sprintf("lock refused: %v", e.Reason)
}

// ErrNoLeader means that no leader is reachable, so no lock can be granted.
var ErrNoLeader = errors.New("locks are unavailable: no majority of the voters is reachable")

// A Lock is an explicit lock that this node holds.
type Lock struct {
	ID    locking.RequestID
	Grant *locking.Grant
	Ended *Ended
}

const (
	leaderTimeout = 5 * time.Second       // how long a request waits for a leader, even one that must not queue
	retryPause    = 50 * time.Millisecond // between the attempts of a request
)

// Lock requests c, and waits for the grant until c.Wait has passed or ctx ends. It fills in c.Session, and c.Request if
// that is zero. When it gives up, it cancels the request, unless the caller set c.Request: a client that knows the ID
// may have repeated the request through another node. Repeating the Request of a held lock returns the same lock. The
// error is a *RefusedError, ErrNoLeader, the error of ctx, or says why c is invalid.
func (d *Service) Lock(ctx context.Context, c *locking.Acquire) (*Lock, error) {
	limit := time.After(c.Wait + leaderTimeout)
	named := c.Request != locking.RequestID{}
	for {
		id, w, err := d.begin(c, named)
		if err != nil {
			return nil, err
		}
		select {
		case o := <-w.got:
			var refused *RefusedError
			switch {
			case errors.As(o.Err, &refused) && refused.Reason == locking.NoSession && d.pause(ctx, retryPause):
				continue // the table has changed; this node will open a new session soon
			case o.Err != nil:
				return nil, o.Err
			}
			return &Lock{ID: id, Grant: o.Grant, Ended: w.ended}, nil
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-limit:
			err = d.timeoutError(w)
		}
		d.giveUp(id, named)
		return nil, err
	}
}

// timeoutError returns the error for a request whose wait has expired without an answer. Either there is no leader, or
// a new leader has restarted the timers of all queued claims.
func (d *Service) timeoutError(w *waiter) error {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if w.blocker == nil || !d.holder.LeaseValid(now) || d.server == nil && d.towardsLeader() == nil {
		return ErrNoLeader
	}
	return &RefusedError{Reason: locking.Over, Cause: locking.TimedOut, Blocker: w.blocker}
}

// pause sleeps for a time. It returns false if ctx or the lock service has ended.
func (d *Service) pause(ctx context.Context, length time.Duration) bool {
	select {
	case <-time.After(length):
		return true
	case <-ctx.Done():
	case <-d.ctx.Done():
	}
	return false
}

// begin requests a lock, or finds that it is already held.
func (d *Service) begin(c *locking.Acquire, named bool) (locking.RequestID, *waiter, error) {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return c.Request, nil, ErrEnded
	}
	d.noticeSuspend(now)
	id, err := d.holder.Lock(now, c)
	if err != nil {
		return id, nil, err
	}
	before := d.waiters[id]
	w := &waiter{got: make(chan RequestUpdate, 1), ended: &Ended{Done: make(chan struct{})}, callerChoseID: named}
	if before != nil && before.ended != nil { // an earlier request may hold the lock, and waits for its end
		w.ended = before.ended
	}
	if token, held := d.holder.Valid(now, id); held {
		w.got <- RequestUpdate{Grant: &locking.Grant{Token: token, Again: true}}
	} else if before != nil && before.notify == nil {
		before.end(RequestUpdate{Err: errors.New("another client used the same request ID")})
	}
	d.waiters[id] = w
	d.wake()
	return id, w, nil
}

// giveUp removes the waiter of a Lock call that has timed out or was cancelled, and cancels its request.
func (d *Service) giveUp(id locking.RequestID, named bool) {
	now := d.now()
	d.mu.Lock()
	// If the caller chose the request ID and the lock is held, an earlier request may be waiting for its end.
	if _, held := d.holder.Holding(id); !named || !held {
		delete(d.waiters, id)
	}
	d.cancelRequest(now, id, named)
	d.mu.Unlock()
	d.wake()
}

// cancelRequest cancels a request in the table. If the caller chose the ID, it only forgets the request locally: the
// caller may be repeating it through another node, and get that same lock. The mutex must be held.
func (d *Service) cancelRequest(now time.Duration, id locking.RequestID, named bool) {
	if named {
		d.holder.Withdraw(id)
	} else {
		_ = d.holder.Unlock(now, id, nil, 0) // cannot fail with only an ID
	}
}

// Unlock releases a lock of this node, or a lock that is bound to no session and was made through any node.
func (d *Service) Unlock(id locking.RequestID, scopes []locking.Scope) error {
	d.mu.Lock()
	seen := d.holder.HighestIndex()
	_, held := d.holder.Holding(id)
	d.mu.Unlock()
	var left []locking.LastVersion
	switch {
	case !held:
		left = unknown(scopes)
	case d.c.Leave != nil:
		left = d.c.Leave(scopes)
	}
	d.mu.Lock()
	delete(d.waiters, id)
	d.mu.Unlock()
	return d.release(id, left, seen, locking.Released)
}

// Free releases a lock as Unlock does, and waits until the table has no claim for the request. If the claim had already
// ended, it returns Freed or Over, and otherwise NoReason. If no answer arrives in time, the error is ErrNoLeader, and
// the claim is ended once a leader is reachable.
func (d *Service) Free(ctx context.Context, id locking.RequestID, scopes []locking.Scope) (locking.Reason, error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	over := make(chan locking.Reason, 1)
	d.mu.Lock()
	d.freeWaiters[id] = append(d.freeWaiters[id], over)
	d.mu.Unlock()
	if err := d.Unlock(id, scopes); err != nil {
		return locking.NoReason, err
	}
	select {
	case reason := <-over:
		return reason, nil
	case <-d.ctx.Done():
		return locking.NoReason, ErrEnded
	case <-ctx.Done():
		return locking.NoReason, ErrNoLeader
	}
}

// unknown returns empty versions for scopes that another node held. Only that node knows what it changed, so the next
// holder has to ask all members for the newest versions.
func unknown(scopes []locking.Scope) (left []locking.LastVersion) {
	for _, s := range scopes {
		if s.Kind != locking.Name {
			left = append(left, locking.LastVersion{Scope: s})
		}
	}
	return left
}

// release releases a claim, and reports cause to Config.Note. seen is what Holder.HighestIndex returned before left was
// computed.
func (d *Service) release(id locking.RequestID, left []locking.LastVersion, seen uint64, cause locking.Cause) error {
	now := d.now()
	d.mu.Lock()
	h, held := d.holder.Holding(id)
	err := d.holder.Unlock(now, id, left, seen)
	d.mu.Unlock()
	if err != nil {
		return err
	}
	if held {
		d.note(LockEvent{Holding: h, What: NoteEnded, Cause: cause})
	}
	d.wake()
	return nil
}

// Renew restarts the TTL of a lock of this node, or of any lock that is bound to no session. A nonzero ttl replaces the
// TTL. The error is ErrLost if the lock is no longer held.
func (d *Service) Renew(ctx context.Context, id locking.RequestID, ttl time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	for {
		now := d.now()
		more := make(chan struct{})
		d.mu.Lock()
		w := d.waiters[id]
		if w == nil || w.ended == nil { // another node's lock, unless the leader says that it is not held
			w = &waiter{ended: &Ended{Done: make(chan struct{})}}
			d.waiters[id] = w
			defer d.stopWaiting(id, w)
		}
		w.renewed = append(w.renewed, more)
		d.holder.Renew(now, id, ttl)
		d.mu.Unlock()
		d.wake()
		select {
		case <-more:
			return nil
		case <-w.ended.Done:
			return ErrLost
		case <-ctx.Done():
			return ErrNoLeader
		case <-time.After(time.Second): // the message may have been lost
		}
	}
}

// stopWaiting removes a waiter, unless another has replaced it.
func (d *Service) stopWaiting(id locking.RequestID, w *waiter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.waiters[id] == w {
		delete(d.waiters, id)
	}
}

// ErrLost means that the lock is no longer held.
var ErrLost = errors.New("the lock is no longer held")

// Force forcibly releases another holder's claim, if it is still held under c.Token. The holder may not notice at once,
// but its token ranks below that of the next holder.
func (d *Service) Force(c locking.Claim, by string) error {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.holder.Force(now, c.Request, c.Token, by); err != nil {
		return err
	}
	d.wake()
	return nil
}
