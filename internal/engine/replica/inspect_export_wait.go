package replica

import (
	"context"
	"sync"
	"time"

	"resonate/internal/engine/state/loop"
	"resonate/merkle"
)

// LastOwnChange returns a stamp that grows with each change that this node makes.
func (ip *inspector) LastOwnChange(ctx context.Context) (merkle.Stamp, error) {
	return loop.Call(ctx, ip.loop, func() (merkle.Stamp, error) { return ip.catalog.Stamps.Last(), nil })
}

// AwaitQuiet returns LastOwnChange when that is above a stamp, and has been the same for quiet. What arrives from peers
// does not count, nor do the lock files of editors.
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
