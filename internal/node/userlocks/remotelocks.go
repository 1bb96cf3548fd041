package userlocks

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/pkg/timers"
)

// elsewherePause is the longest interval for polling a request that was made through another node.
const elsewherePause = 100 * time.Millisecond

// elsewhere waits for the outcome of a request that was first made through another node. over is true if the request
// has ended; repeating it then shows how.
func (l *Locker) elsewhere(ctx context.Context, id locking.RequestID, q control.LockRequest, asked time.Time) (lock control.Lock, over bool, err error) {
	var pause timers.Backoff
	for {
		c, _, err := l.lockService.Claim(ctx, id)
		switch {
		case errors.Is(err, lockservice.ErrEnded), err != nil && time.Since(asked) > q.Wait:
			return lock, false, l.explain(ctx, q, err)
		case err != nil: // a leader may be elected soon
		case c == nil:
			return lock, true, nil
		case len(c.Scopes) != 1 || c.Scopes[0] != scopeOf(q.Resource):
			return lock, false, fmt.Errorf("request ID %q was not for %s: %w", q.RequestID, q.Resource, control.ErrBadArgument)
		case c.Held:
			return l.lockOf(*c), false, nil
		}
		if err := timers.Sleep(ctx, pause.Next(time.Millisecond, elsewherePause)); err != nil {
			return lock, false, err
		}
	}
}

// stillHeld checks with the leader that a lock of this node is still held, and returns it. It may have been released
// through another node, or have expired while this one was disconnected.
func (l *Locker) stillHeld(ctx context.Context, id locking.RequestID) (control.Lock, error) {
	switch c, fate, err := l.claimOf(ctx, id); {
	case err != nil:
		return control.Lock{}, control.ErrNoMajority
	case c == nil:
		return control.Lock{}, fmt.Errorf("%v: %w", fate, control.ErrNotHeld)
	default:
		return l.lockOf(*c), nil
	}
}

// claimOf is lockservice.Claim for a lock that may have followed a rename.
func (l *Locker) claimOf(ctx context.Context, id locking.RequestID) (*locking.Claim, locking.Reason, error) {
	c, fate, err := l.lockService.Claim(ctx, id)
	if err != nil || c != nil {
		return c, fate, err
	}
	later, err := l.successors(ctx, id)
	if err != nil || len(later) == 0 {
		return nil, fate, err
	}
	return &later[0], locking.NoReason, nil
}

// successors returns the other claims of the lock that a request belongs to.
func (l *Locker) successors(ctx context.Context, id locking.RequestID) ([]locking.Claim, error) {
	claims, err := l.lockService.Claims(ctx, locking.Scope{Kind: locking.Tree})
	return slices.DeleteFunc(claims, func(c locking.Claim) bool {
		return !c.Held || c.Request == id || familyOf(c.Request) != familyOf(id)
	}), err
}

// withSuccessors returns c, and the other claims that its lock has during a rename.
func (l *Locker) withSuccessors(ctx context.Context, c *locking.Claim) []locking.Claim {
	if c.Scopes[0].Kind == locking.Name {
		return []locking.Claim{*c}
	}
	others, _ := l.successors(ctx, c.Request) // if that fails, so does what the caller does with c
	return append([]locking.Claim{*c}, others...)
}

// foreign returns a free lock, one bound to no session, that this node has no record of. The error is ErrNotHeld if the
// lock has ended, and notFound if it is unknown.
func (l *Locker) foreign(ctx context.Context, key locking.RequestID, notFound error) (c *locking.Claim, freed bool, err error) {
	c, fate, err := l.claimOf(ctx, key)
	switch {
	case err != nil:
		return nil, false, control.ErrNoMajority
	case fate == locking.Freed || fate == locking.Over:
		return nil, fate == locking.Freed, fmt.Errorf("%v: %w", fate, control.ErrNotHeld)
	case c == nil || c.Session.Epoch != 0:
		return nil, false, notFound
	}
	return c, false, nil
}

// unlockForeign is Unlock for a lock that this node has no record of: another node's, or its own from before a restart,
// under which it may have made changes.
func (l *Locker) unlockForeign(ctx context.Context, key locking.RequestID, notFound error) error {
	c, freed, err := l.foreign(ctx, key, notFound)
	switch {
	case freed:
		return nil
	case err != nil:
		return err
	}
	switch {
	case !c.Held || c.Scopes[0].Kind == locking.Name:
	case c.Session.Node == l.self:
		late, err := l.release(ctx, key, claim{id: c.Request, scope: c.Scopes[0]})
		return cmp.Or(err, late)
	case l.lockService.HandBack(ctx, c):
		return nil
	}
	for _, c := range l.withSuccessors(ctx, c) {
		err = cmp.Or(err, l.free(ctx, c.Request, c.Scopes))
	}
	return err
}

func (l *Locker) renewForeign(ctx context.Context, key locking.RequestID, ttl time.Duration, notFound error) (control.Lock, error) {
	c, _, err := l.foreign(ctx, key, notFound)
	switch {
	case err != nil:
		return control.Lock{}, err
	case !c.Held:
		return control.Lock{}, notFound
	}
	begun := time.Now()
	var renewed *locking.Claim
	for _, c := range l.withSuccessors(ctx, c) {
		switch err := l.lockService.Renew(ctx, c.Request, ttl); {
		case err == nil:
			renewed = &c
		case !errors.Is(err, lockservice.ErrLost): // else its holder may just have released an old name
			return control.Lock{}, control.ErrNoMajority
		}
	}
	if renewed == nil {
		return control.Lock{}, fmt.Errorf("%s: %w", locking.Expired, control.ErrNotHeld)
	}
	l.documents.setExpiry(key, begun.Add(ttl))
	lock := l.lockOf(*renewed)
	lock.ID, lock.Expires = hex.EncodeToString(key[:]), new(begun.Add(ttl))
	return lock, nil
}

// watchInterval is how often another node's lock is polled.
const watchInterval = time.Second

// watchForeign is Watch for a lock that this node has no record of.
func (l *Locker) watchForeign(ctx context.Context, key locking.RequestID, notFound error) error {
	seen := false
	for {
		c, fate, err := l.claimOf(ctx, key)
		switch {
		case err != nil: // a leader may be elected soon
		case c != nil:
			seen = true
		case seen || fate == locking.Freed || fate == locking.Over:
			return fmt.Errorf("%v: %w", cmp.Or(fate, locking.Over), control.ErrNotHeld)
		default:
			return notFound
		}
		if err := timers.Sleep(ctx, watchInterval); err != nil {
			return err
		}
	}
}
