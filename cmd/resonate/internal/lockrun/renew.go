package lockrun

import (
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/internal/control"
	"resonate/pkg/timers"
)

// errNotRenewed means that renewals failed for so long that another node may soon get the lock.
var errNotRenewed = errors.New("it could not be renewed in time")

// elapsed returns the time from a to b by whichever clock advanced more. Go's monotonic clock stops during suspend, and
// the wall clock may be set back.
func elapsed(a, b time.Time) time.Duration { return max(b.Sub(a), b.Round(0).Sub(a.Round(0))) }

// keepLock renews a lock until ctx is done, and then returns nil. It returns an error if the lock is lost, or was not
// renewed for two thirds of its TTL. The last third is for the command to exit.
func keepLock(ctx context.Context, locker control.Locker, h heldLock) error {
	watching, stop := context.WithCancel(ctx)
	over := make(chan error, 1)
	go func() {
		defer close(over)
		over <- watchLock(watching, locker, h.ID)
	}()
	err := renewLock(ctx, locker, h, over)
	stop()
	for range over { // until it has ended
	}
	return err
}

// renewLock is keepLock for a caller that reports the loss of the lock on over.
func renewLock(ctx context.Context, locker control.Locker, h heldLock, over <-chan error) error {
	tick := time.NewTicker(min(max(h.ttl/30, 20*time.Millisecond), time.Second))
	defer tick.Stop()
	var last error   // of a renewal
	tried := h.asked // time of the last renewal attempt
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-over:
			return err
		case <-tick.C:
		}
		now := time.Now()
		age := elapsed(h.asked, now)
		switch {
		case age >= h.ttl*2/3:
			return errors.Join(errNotRenewed, last)
		case age < h.ttl/3 || last != nil && elapsed(tried, now) < h.ttl/15:
			continue
		}
		tried = now
		within, cancel := context.WithTimeout(ctx, h.ttl*2/3-age)
		_, err := locker.Renew(within, h.ID, h.ttl)
		cancel()
		switch {
		case err == nil:
			h.asked, last = now, nil
		case isLost(err):
			return err
		case ctx.Err() == nil:
			last = fmt.Errorf("renew: %w", err)
		}
	}
}

// watchLock returns an error as soon as the lock is lost, or nil when ctx is done.
func watchLock(ctx context.Context, locker control.Locker, id string) error {
	for {
		err := locker.Watch(ctx, id)
		switch {
		case ctx.Err() != nil:
			return nil
		case isLost(err):
			return err
		}
		if timers.Sleep(ctx, time.Second) != nil { // the daemon may be down; failing renewals report that
			return nil
		}
	}
}
