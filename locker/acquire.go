package locker

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"resonate/control"
	"resonate/locking"
	"resonate/locking/desk"
	"resonate/merkle"
	"resonate/replica"
)

// Lock acquires: see control.Locker. Who locks a name that is a path of the folder, too, may have meant that.
func (l *Locker) Lock(ctx context.Context, q control.LockRequest) (control.Lock, error) {
	lock, err := l.take(ctx, q)
	if err == nil && q.Resource.Name != "" && l.files != nil && l.files.StandsAt(q.Resource.Name) {
		lock.Warning = fmt.Sprintf("%s is a path of the folder, too: a lock of a name neither keeps others from changing that nor brings its newest version",
			q.Resource.Name)
	}
	return lock, err
}

// take is Lock, without a warning.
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
	if known, err := l.again(id, q); err != nil {
		return control.Lock{}, err
	} else if known {
		return l.stillHeld(ctx, id)
	}
	type answer struct {
		lock control.Lock
		err  error
	}
	got := make(chan answer, 1)
	go func() { // ends when the wait does, at the latest: who asked may have gone, and asks again
		lock, err := l.acquire(context.WithoutCancel(ctx), id, q)
		got <- answer{lock, err}
	}()
	select {
	case a := <-got:
		return a.lock, a.err
	case <-ctx.Done():
		return control.Lock{}, context.Cause(ctx)
	}
}

// requestOf names a request: the same text is the same request, through whatever node.
func requestOf(text string) (id locking.RequestID) {
	sum := sha256.Sum256([]byte("resonate lock request\n" + text))
	copy(id[:], sum[:])
	return id
}

// again tells whether this node has the lock of that request already; ErrNotHeld, if it has had it.
func (l *Locker) again(id locking.RequestID, q control.LockRequest) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.own[id]
	switch {
	case o == nil:
		return false, nil
	case o.lock.Resource != q.Resource || o.lock.Mode != modeOf(q) || o.lock.Permits != q.Permits:
		return false, fmt.Errorf("request ID %q was for %s, and not for this: %w", q.RequestID, o.lock.Resource, control.ErrBadArgument)
	}
	select {
	case <-o.done:
		return false, fmt.Errorf("the lock of request ID %q is over: %w", q.RequestID, control.ErrNotHeld)
	default:
		return true, nil
	}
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

// recallWait is how long who does not want to wait does so all the same, for what another node only keeps ready.
const recallWait = 3 * time.Second

// acquire asks the cluster, again and again where a wait is longer than the table lets one be. id is zero for a request
// that nobody else knows.
func (l *Locker) acquire(ctx context.Context, id locking.RequestID, q control.LockRequest) (control.Lock, error) {
	begun := time.Now()
	c := &locking.Acquire{
		Request: id, Scopes: []locking.Scope{scopeOf(q.Resource)}, TTL: q.TTL, Free: !q.Session, Permits: uint32(q.Permits),
		Why: cut(q.Why), Owner: stamped(begun, q.Owner),
	}
	switch {
	case q.Shared:
		c.Mode = locking.Shared
	case q.Permits > 0:
		c.Mode = locking.Permits
	}
	if q.Session {
		c.TTL = min(c.TTL, locking.MaxTTL) // the rest comes by a renewal
	}
	if q.RequestID != "" { // of which a refusal would be remembered
		q.Wait = max(q.Wait, recallWait)
	}
	for left := q.Wait; ; left = q.Wait - time.Since(begun) {
		c.Wait = min(max(left, 0), locking.MaxWait)
		asked := time.Now()
		held, err := l.desk.Lock(ctx, c)
		if err == nil {
			granted, err := l.timed(ctx, q, held, asked)
			if err != nil {
				return control.Lock{}, l.explain(ctx, q, err)
			}
			if q.Session && q.TTL > locking.MaxTTL && l.desk.Renew(ctx, held.ID, q.TTL) != nil {
				q.TTL = locking.MaxTTL
			}
			granted = l.bringNewest(ctx, held, c.Scopes[0], q.TTL, granted)
			if granted, err = l.gather(ctx, q, held, c.Scopes[0], granted); err != nil {
				return control.Lock{}, err
			}
			return l.keep(q, held, begun, granted), nil
		}
		var refused *desk.RefusedError
		if errors.As(err, &refused) && refused.Reason == locking.Elsewhere {
			lock, over, err := l.elsewhere(ctx, id, q, asked)
			if over {
				continue
			}
			return lock, err
		}
		if errors.As(err, &refused) && refused.Reason == locking.Taken && refused.Blocker != nil && refused.Blocker.Delegation && q.Wait < recallWait {
			q.Wait = time.Since(begun) + recallWait // nobody holds it: it is given up when somebody waits for it
			c.Request = locking.RequestID{}
			continue
		}
		if errors.As(err, &refused) && refused.Cause == locking.TimedOut && left > locking.MaxWait && q.RequestID == "" {
			c.Request = locking.RequestID{}
			continue
		}
		return control.Lock{}, l.explain(ctx, q, err)
	}
}

// timed returns from when on the TTL of a lock counts that is had now. Where the request may be one of before this
// daemon was started, and was granted then, nobody here knows how much of it is left: it begins anew.
func (l *Locker) timed(ctx context.Context, q control.LockRequest, held *desk.Lock, asked time.Time) (time.Time, error) {
	now := time.Now()
	if q.RequestID == "" || !held.Grant.Again {
		return timeBegun(asked, now, q.TTL), nil
	}
	err := l.desk.Renew(ctx, held.ID, q.TTL)
	if errors.Is(err, desk.ErrLost) {
		err = &desk.RefusedError{Reason: locking.Over}
	}
	return now, err
}

// timeBegun returns from when on the TTL of a lock counts, of which it is known now that it was granted. From when it
// was asked for, to be safe; but where half of the TTL went by with waiting, it has begun only now: see locking.Holder,
// which has it begin anew if need be.
func timeBegun(asked, now time.Time, ttl time.Duration) time.Time {
	if now.Sub(asked) > ttl/2 {
		return now
	}
	return asked
}

// keep remembers a lock that was granted. It was asked for when begun, and its TTL counts from granted on.
func (l *Locker) keep(q control.LockRequest, held *desk.Lock, begun, granted time.Time) control.Lock {
	o := &ownLock{ended: held.Ended, done: make(chan struct{}), lock: control.Lock{
		ID: hex.EncodeToString(held.ID[:]), Resource: q.Resource, Mode: modeOf(q), Permits: q.Permits, Token: control.Token(held.Grant.Token),
		Node: merkle.NodeID(l.self).String(), Host: l.host, Mine: true, Owner: q.Owner, Why: q.Why, Since: begun,
		Session: q.Session, State: "held", Undo: q.Undo,
	}}
	o.lasts(granted, q.TTL)
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.own[held.ID]; old != nil {
		o = old
	} else {
		l.own[held.ID] = o
		go l.follow(held.ID, o)
		if q.Batch && !q.Undo && l.files != nil {
			go l.letOutInTime(held.ID, o)
		}
	}
	return o.lock
}

// explain turns an error of the desk into one of the API.
func (l *Locker) explain(ctx context.Context, q control.LockRequest, err error) error {
	var refused *desk.RefusedError
	switch {
	case errors.Is(err, desk.ErrNoLeader):
		return control.ErrNoMajority
	case errors.Is(err, desk.ErrEnded):
		return fmt.Errorf("%w: %w", control.ErrNoLocks, err)
	case !errors.As(err, &refused):
		return err
	case refused.Reason == locking.QueueFull || refused.Reason == locking.TableFull:
		return fmt.Errorf("%w: %v", control.ErrQueueFull, refused.Reason)
	case refused.Reason == locking.Taken || refused.Cause == locking.TimedOut:
		return l.whoHas(ctx, q.Resource, refused.Blocker)
	case (refused.Reason == locking.Over || refused.Reason == locking.Freed) && q.RequestID == "":
		return fmt.Errorf("%s: its turn came while nothing was heard of this node, or somebody has ended the request: %w", q.Resource, control.ErrNotHeld)
	case refused.Reason == locking.Over || refused.Reason == locking.Freed:
		return fmt.Errorf("the lock of request ID %q is over: %w", q.RequestID, control.ErrNotHeld)
	case refused.Reason == locking.Invalid:
		return fmt.Errorf("%w: %w", control.ErrBadArgument, err)
	}
	return fmt.Errorf("%w: %w", control.ErrNoMajority, err)
}

// maxHolders is how many holders a HeldError names.
const maxHolders = 8

func (l *Locker) whoHas(ctx context.Context, r control.Resource, blocker *locking.Claim) error {
	e := &control.HeldError{Resource: r}
	list, err := l.Locks(ctx, r)
	for _, lock := range list {
		switch {
		case lock.State == "waiting":
			e.Waiting++
		case !lock.Delegated && len(e.Holders) < maxHolders: // a delegation is given up when somebody asks
			e.Holders = append(e.Holders, lock)
		}
	}
	if (err != nil || len(e.Holders) == 0) && blocker != nil {
		e.Holders = append(e.Holders, l.lockOf(*blocker))
	}
	return e
}
