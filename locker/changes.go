package locker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/control"
	"resonate/locking"
	"resonate/locking/desk"
)

// bringNewest has the newest version of what was locked come in. What cannot come is met later, as versions meet. That
// may take longer than the lock lasts, so it is renewed meanwhile. Its TTL counts from granted on, and then from what
// is returned.
func (l *Locker) bringNewest(ctx context.Context, held *desk.Lock, s locking.Scope, ttl time.Duration, granted time.Time) time.Time {
	if l.files == nil || s.Kind == locking.Name {
		return granted
	}
	granted, err := l.renewing(ctx, held, ttl, granted, func() error { return l.files.AwaitNewest(ctx, s, held.Grant) })
	if err != nil {
		l.log.Debug("a lock may not have brought the newest version", "scope", s.String(), "cause", err)
	}
	return granted
}

// awaitRead waits until what was changed under a lock is read, before that is let go: who has it next would otherwise
// not have it, and it would be set aside. The error is for who lets it go.
func (l *Locker) awaitRead(ctx context.Context, s locking.Scope) error {
	if l.files == nil || s.Kind == locking.Name {
		return nil
	}
	if err := l.files.AwaitRead(ctx, s); errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("it is unlocked, but not all that was changed under it is let out, as it changes while it is read: %w", control.ErrTimeout)
	}
	return nil
}

// PublishTime bounds how long letting a lock go waits for what was changed under it, and is read, to be let out.
const PublishTime = 5 * time.Second

// letOut has what was changed under a lock let out before it is let go.
func (l *Locker) letOut(ctx context.Context, id locking.RequestID, s locking.Scope) {
	if l.files == nil || s.Kind == locking.Name {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, PublishTime)
	defer cancel()
	if err := l.files.EndBatch(ctx, id); err != nil {
		l.log.Debug("not all that was changed under a lock is let out as one", "scope", s.String(), "cause", err)
	}
	if err := l.files.AwaitPublished(ctx, []locking.Scope{s}); err != nil {
		l.log.Debug("a lock goes before all that was changed under it is let out", "scope", s.String(), "cause", err)
	}
}

// lastMoments is how long before the end of a lock what gathers under it is let out.
const lastMoments = PublishTime + 2*time.Second

// letOutInTime has what gathers under a lock let out while that is still held, where nobody renews it any more: its
// command was killed. When it is over another node may have the lock at once, and what was changed here would be set
// aside. It ends then, or with the lock.
func (l *Locker) letOutInTime(id locking.RequestID, o *ownLock) {
	for {
		l.mu.Lock()
		left := time.Until(o.abandoned)
		l.mu.Unlock()
		if left <= 0 {
			l.letOut(context.Background(), id, scopeOf(o.lock.Resource))
			return
		}
		select {
		case <-time.After(left):
		case <-o.done:
			return
		}
	}
}
