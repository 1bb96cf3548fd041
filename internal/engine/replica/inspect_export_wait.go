package replica

import (
	"context"
	"sync"
	"time"

	"resonate/internal/engine/state/loop"
	"resonate/merkle"
)

// This file has the waits by which the code that syncs through a store, and other background tasks, learn when to run.

// LastOwnChange returns a stamp that grows with each change that this node makes.
func (ip *inspector) LastOwnChange(ctx context.Context) (merkle.Stamp, error) {
	return loop.Call(ctx, ip.loop, func() (merkle.Stamp, error) { return ip.catalog.Stamps.Last(), nil })
}

// AwaitQuiet waits until this node has made a change with a stamp greater than above, and has then made no further one
// for the duration quiet. It returns the stamp of the last change. Versions from peers and the lock files of editors do
// not count as changes.
func (ip *inspector) AwaitQuiet(ctx context.Context, above merkle.Stamp, quiet time.Duration) (merkle.Stamp, error) {
	last, until := above, time.Time{}
	err := ip.loop.AwaitEvery(ctx, time.Hour, func() bool {
		if stamp := ip.publisher.lastWork(); stamp > last {
			last, until = stamp, time.Now().Add(quiet)
		}
		if left := time.Until(until); left > 0 {
			ip.loop.WakeIn(left)
			return false
		}
		return last > above
	})
	if err != nil {
		return 0, err
	}
	return last, nil
}

// AwaitWaking returns after the next sleep of this machine.
func (ip *inspector) AwaitWaking(ctx context.Context) error {
	before := sync.OnceValue(ip.syncCheck.Woke)
	return ip.loop.AwaitEvery(ctx, time.Hour, func() bool { return !before().Equal(ip.syncCheck.Woke()) })
}
