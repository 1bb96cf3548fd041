package userlocks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/internal/control"
	"resonate/locking"
	"resonate/locking/lockservice"
)

// fetchNewest fetches the newest version of the locked scope. A version that cannot be fetched is reconciled later, as
// usual. Fetching may outlast the TTL, so the lock is renewed meanwhile. granted is when the TTL began, and the result
// is when it last restarted.
func (l *Locker) fetchNewest(ctx context.Context, held *lockservice.Lock, s locking.Scope, ttl time.Duration, granted time.Time) time.Time {
	if l.files == nil || s.Kind == locking.Name {
		return granted
	}
	granted, err := l.renewing(ctx, held, ttl, granted, func() error { return l.files.AwaitNewest(ctx, s, held.Grant) })
	if err != nil {
		l.log.Debug("the newest version may not have been fetched with a lock", "scope", s.String(), "cause", err)
	}
	return granted
}

// awaitRead waits until the changes made under a lock have been scanned. If the lock were released earlier, the next
// holder would lack them, and they would be set aside as conflicts. The error is meant for the caller of Unlock.
func (l *Locker) awaitRead(ctx context.Context, s locking.Scope) error {
	if l.files == nil || s.Kind == locking.Name {
		return nil
	}
	if err := l.files.AwaitRead(ctx, s); errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("the lock is released, but some changes are not sent yet, because the files keep changing: %w", control.ErrTimeout)
	}
	return nil
}

// publishTime limits how long an unlock waits for the scanned changes under the lock to be published.
const publishTime = 5 * time.Second

// publish publishes the changes made under a lock, before it is released.
func (l *Locker) publish(ctx context.Context, id locking.RequestID, s locking.Scope) {
	if l.files == nil || s.Kind == locking.Name {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, publishTime)
	defer cancel()
	if err := l.files.EndBatch(ctx, id); err != nil {
		l.log.Debug("the changes under a lock were not all sent as one operation", "scope", s.String(), "cause", err)
	}
	if err := l.files.AwaitPublished(ctx, []locking.Scope{s}); err != nil {
		l.log.Debug("a lock is released before all changes under it are sent", "scope", s.String(), "cause", err)
	}
}

// lastMoments is how long before a lock expires its batch is published.
const lastMoments = publishTime + 2*time.Second

// publishBeforeExpiry publishes a lock's batch while the lock is still held, if it is no longer renewed because its
// command was killed. After expiry another node may get the lock at once, and the changes made here would be set aside
// as conflicts. It returns after publishing, or when the lock ends.
func (l *Locker) publishBeforeExpiry(id locking.RequestID, o *ownLock) {
	for {
		l.mu.Lock()
		left := time.Until(o.abandoned)
		l.mu.Unlock()
		if left <= 0 {
			l.publish(context.Background(), id, scopeOf(o.lock.Resource))
			return
		}
		select {
		case <-time.After(left):
		case <-o.done:
			return
		}
	}
}
