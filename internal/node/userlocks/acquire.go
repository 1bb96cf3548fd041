package userlocks

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
)

// Lock implements control.Locker. It adds a warning if a locked name is also a path in the folder, because the caller
// may have meant the path.
func (l *Locker) Lock(ctx context.Context, q control.LockRequest) (control.Lock, error) {
	lock, err := l.take(ctx, q)
	if err == nil && q.Resource.Name != "" && l.files != nil && l.files.Exists(q.Resource.Name) {
		lock.Warning = fmt.Sprintf("%s is also a path in the folder: locking the name neither protects that file nor fetches its newest version",
			q.Resource.Name)
	}
	return lock, err
}

// take is Lock without the warning.
func (l *Locker) take(ctx context.Context, q control.LockRequest) (control.Lock, error) {
	if err := q.Check(); err != nil {
		return control.Lock{}, err
	}
	if q.Resource.Path != "" {
		if err := replica.ScriptPath(q.Resource.Path); err != nil {
			return control.Lock{}, err
		}
	}
	if q.RequestID == "" {
		return l.acquire(ctx, locking.RequestID{}, q)
	}
	id := requestOf(q.RequestID)
	if known, err := l.alreadyHeld(id, q); err != nil {
		return control.Lock{}, err
	} else if known {
		return l.stillHeld(ctx, id)
	}
	var lock control.Lock
	err := detached(ctx, func(ctx context.Context) (err error) { // ends with the wait at the latest
		lock, err = l.acquire(ctx, id, q)
		return err
	})
	if err != nil {
		return control.Lock{}, err
	}
	return lock, nil
}

// detached calls do, and returns its error. If ctx ends first, do continues, since the caller may retry.
func detached(ctx context.Context, do func(context.Context) error) error {
	done := make(chan error, 1)
	go func() { done <- do(context.WithoutCancel(ctx)) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// requestOf derives a request ID from a client's text. The same text gives the same ID on every node.
func requestOf(text string) locking.RequestID {
	sum := sha256.Sum256([]byte("resonate lock request\n" + text))
	return locking.RequestID(sum[:])
}

// alreadyHeld reports whether this node holds the lock of that request. The error is ErrNotHeld if the lock has ended.
func (l *Locker) alreadyHeld(id locking.RequestID, q control.LockRequest) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.own[id]
	switch {
	case o == nil:
		return false, nil
	case o.lock.Resource != q.Resource || o.lock.Mode != modeOf(q) || o.lock.Permits != q.Permits:
		return false, fmt.Errorf("request ID %q was already used for %s: %w", q.RequestID, o.lock.Resource, control.ErrBadArgument)
	case o.err != nil:
		return false, fmt.Errorf("the lock of request ID %q was released or has expired: %w", q.RequestID, control.ErrNotHeld)
	}
	return true, nil
}

func modeOf(q control.LockRequest) string {
	switch {
	case q.Shared:
		return "shared"
	case q.Permits > 0:
		return "permit"
	}
	return "exclusive"
}

// recallWait is how long a request waits for another node's delegation to be recalled, even if it asked not to wait.
const recallWait = 3 * time.Second

// acquire requests the lock from the cluster, repeatedly if the wait is longer than the table allows. id is zero unless
// the client chose one.
func (l *Locker) acquire(ctx context.Context, id locking.RequestID, q control.LockRequest) (control.Lock, error) {
	begun := time.Now()
	c := &locking.Acquire{
		Request: id, Scopes: []locking.Scope{scopeOf(q.Resource)}, TTL: q.TTL, Free: !q.Session, Permits: uint32(q.Permits),
		Why: locking.CutText(q.Why), Owner: locking.StampOwner(begun, q.Owner),
	}
	switch {
	case q.Shared:
		c.Mode = locking.Shared
	case q.Permits > 0:
		c.Mode = locking.Permits
	}
	if q.Session {
		c.TTL = min(c.TTL, locking.MaxTTL) // a renewal adds the rest
	}
	if q.RequestID != "" { // a refusal would be final for this ID
		q.Wait = max(q.Wait, recallWait)
	}
	for left := q.Wait; ; left = q.Wait - time.Since(begun) {
		c.Wait = min(max(left, 0), locking.MaxWait)
		asked := time.Now()
		held, err := l.lockService.Lock(ctx, c)
		if err == nil {
			granted, err := l.ttlStart(ctx, q, held, asked)
			if err != nil {
				return control.Lock{}, l.explain(ctx, q, err)
			}
			if q.Session && q.TTL > locking.MaxTTL && l.lockService.Renew(ctx, held.ID, q.TTL) != nil {
				q.TTL = locking.MaxTTL
			}
			granted = l.fetchNewest(ctx, held, c.Scopes[0], q.TTL, granted)
			if granted, err = l.startBatch(ctx, q, held, c.Scopes[0], granted); err != nil {
				return control.Lock{}, err
			}
			return l.keep(q, held, begun, granted), nil
		}
		switch refused, ok := errors.AsType[*lockservice.RefusedError](err); {
		case ok && refused.Reason == locking.Elsewhere:
			if lock, over, err := l.elsewhere(ctx, id, q, asked); !over {
				return lock, err
			}
		case ok && refused.Reason == locking.Taken && refused.Blocker != nil && refused.Blocker.Delegation && q.Wait < recallWait:
			q.Wait = time.Since(begun) + recallWait // only a delegation blocks it, and waiting recalls that
			c.Request = locking.RequestID{}
		case ok && refused.Cause == locking.TimedOut && time.Since(begun) < q.Wait && q.RequestID == "":
			c.Request = locking.RequestID{} // the table's longest wait is over, or the leader has made way for the holder
		default:
			return control.Lock{}, l.explain(ctx, q, err)
		}
	}
}

// ttlStart returns when the TTL of a newly acquired lock began. If the lock may have been granted before this daemon
// started, the remaining time is unknown, so it restarts the TTL.
func (l *Locker) ttlStart(ctx context.Context, q control.LockRequest, held *lockservice.Lock, asked time.Time) (time.Time, error) {
	now := time.Now()
	if q.RequestID == "" || !held.Grant.Again {
		return timeBegun(asked, now, q.TTL), nil
	}
	err := l.lockService.Renew(ctx, held.ID, q.TTL)
	if errors.Is(err, lockservice.ErrLost) {
		err = &lockservice.RefusedError{Reason: locking.Over}
	}
	return now, err
}

// timeBegun returns when the TTL of a lock began whose grant arrived at now. To be safe, that is when it was requested.
// But if the wait took more than half of the TTL, it is now: locking.Holder restarts the TTL if needed.
func timeBegun(asked, now time.Time, ttl time.Duration) time.Time {
	if now.Sub(asked) > ttl/2 {
		return now
	}
	return asked
}

// keep records a granted lock. It was requested at begun, and its TTL counts from granted.
func (l *Locker) keep(q control.LockRequest, held *lockservice.Lock, begun, granted time.Time) control.Lock {
	o := &ownLock{ended: held.Ended, done: make(chan struct{}), lock: control.Lock{
		ID: hex.EncodeToString(held.ID[:]), Resource: q.Resource, Mode: modeOf(q), Permits: q.Permits, Token: control.Token(held.Grant.Token),
		Node: merkle.NodeID(l.self).String(), Host: l.host(), Mine: true, Owner: q.Owner, Why: q.Why, Since: begun,
		Session: q.Session, State: "held", Undo: q.Undo,
	}}
	o.setExpiry(granted, q.TTL)
	l.documents.add(q, held, *o.lock.Expires)
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.own[held.ID]; old != nil {
		o = old
	} else {
		l.own[held.ID] = o
		go l.follow(held.ID, o)
		if q.Batch && !q.Undo && l.files != nil {
			go l.publishBeforeExpiry(held.ID, o)
		}
	}
	return o.lock
}

// explain converts an error of the lock service into one of the API.
func (l *Locker) explain(ctx context.Context, q control.LockRequest, err error) error {
	var refused *lockservice.RefusedError
	switch {
	case errors.Is(err, lockservice.ErrNoLeader):
		return control.ErrNoMajority
	case errors.Is(err, lockservice.ErrEnded):
		return fmt.Errorf("%w: %w", control.ErrNoLocks, err)
	case !errors.As(err, &refused):
		return err
	case refused.Reason == locking.QueueFull || refused.Reason == locking.TableFull:
		return fmt.Errorf("%w: %v", control.ErrQueueFull, refused.Reason)
	case refused.Reason == locking.Taken || refused.Cause == locking.TimedOut:
		return l.heldError(ctx, q.Resource, refused.Blocker)
	case (refused.Reason == locking.Over || refused.Reason == locking.Freed) && q.RequestID == "":
		return fmt.Errorf("%s: the lock was granted while this node was unreachable, or the request was cancelled: %w", q.Resource, control.ErrNotHeld)
	case refused.Reason == locking.Over || refused.Reason == locking.Freed:
		return fmt.Errorf("the lock of request ID %q was released or has expired: %w", q.RequestID, control.ErrNotHeld)
	case refused.Reason == locking.Invalid:
		return fmt.Errorf("%w: %w", control.ErrBadArgument, err)
	}
	return fmt.Errorf("%w: %w", control.ErrNoMajority, err)
}

// maxHolders is how many holders a HeldError names.
const maxHolders = 8

func (l *Locker) heldError(ctx context.Context, r control.Resource, blocker *locking.Claim) error {
	e := &control.HeldError{Resource: r}
	list, err := l.Locks(ctx, r)
	for _, lock := range list {
		switch {
		case lock.State == "waiting":
			e.Waiting++
		case (!lock.Delegated || lock.Overdue) && len(e.Holders) < maxHolders: // other delegations are released on request
			e.Holders = append(e.Holders, lock)
		}
	}
	if (err != nil || len(e.Holders) == 0) && blocker != nil {
		e.Holders = append(e.Holders, l.lockOf(*blocker))
	}
	return e
}

// Cached implements control.Locker. It measures how long it takes to lock a path under a delegation.
func (l *Locker) Cached(ctx context.Context, path string, times int) ([]time.Duration, error) {
	r := control.Resource{Path: path}
	if err := r.Check(); err != nil {
		return nil, err
	}
	s := scopeOf(r)
	var took []time.Duration
	for range min(times, control.MaxCached) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		begun := time.Now()
		_, held := l.lockService.Use(s)
		took = append(took, time.Since(begun))
		if !held {
			return took[:len(took)-1], nil
		}
		l.lockService.EndUse(s)
	}
	return took, nil
}
