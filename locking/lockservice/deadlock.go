package lockservice

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"resonate/locking"
)

// This file is the waiting program's side of deadlock detection. locking/deadlock.go explains the search on the leader.

// AwaitDeadlock repeatedly reports a program's wait for a lock to the leader. It returns true as soon as the leader
// finds that this wait causes a deadlock, and false when ctx ends. describe returns the lock that the program wants,
// and those that it keeps meanwhile.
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
