package lockservice

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"resonate/locking"
)

// AwaitDeadlock reports a program's wait for a lock to the leader, until ctx ends. It returns true as soon as that wait
// causes a deadlock. describe returns the current state of the wait: see locking.WaitReport.
func AwaitDeadlock(ctx context.Context, d *Service, describe func() (wants locking.Scope, keeps []locking.Scope)) bool {
	var id locking.RequestID
	rand.Read(id[:])
	answered := make(chan RequestUpdate, 1)
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.waiters, id)
	}()
	for {
		if wants, keeps := describe(); len(keeps) > 0 {
			// It fails only if the service has ended, and the program's wait with it.
			_, _ = d.request(func(a RequestUpdate) { trySend(answered, a) }, func(time.Duration) (locking.RequestID, error) {
				d.holder.ReportWait(&locking.WaitReport{Wait: id, Wants: wants, Keeps: locking.SplitScopes(keeps)[0]})
				return id, nil
			})
		}
		select {
		case a := <-answered:
			return errors.Is(a.Err, ErrDeadlock)
		case <-ctx.Done():
			return false
		case <-time.After(locking.StuckInterval):
		}
	}
}
