package mountlock

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/reconcile"
	"resonate/pkg/timers"
)

// This file decides how long a program waits while the leader of the lock service does not answer. As long as this
// node's lease is valid, no other node can get its locks, so an outage is no error. A program that has a lock, or asks
// for one, waits until the leader answers or the lease ends.

// awaitsLeader reports whether the leader's answer is overdue while the lease is still valid. Timeouts are suspended
// meanwhile.
func (m *Manager) awaitsLeader() bool {
	return m.Locks != nil && m.Locks.Unheard() > barriers.ProbeAfter && m.Locks.Guaranteed()
}

// lacksMajority reports whether the lease has ended, and no new one is to be expected.
func (m *Manager) lacksMajority() bool {
	state := m.PublishLocks.State(time.Now())
	return !m.Locks.Guaranteed() && (state == reconcile.NoLocks || state == reconcile.LocksCutOff)
}

// OutlastSilence waits while the leader of the lock service does not answer, and this node's lease is valid. It reports
// whether it had to wait, and h is still valid. A download that has failed for lack of a peer may then be retried.
func (h *PathLock) OutlastSilence(ctx context.Context) (outlasted bool) {
	if h.grant == nil {
		return false
	}
	h.m.Locks.Probe()
	for timers.Sleep(ctx, barriers.ProbeAgain) == nil && h.m.awaitsLeader() {
		outlasted = true
	}
	return outlasted && ctx.Err() == nil && h.Valid()
}

// Sync makes an fsync wait until paths, which were changed under a program's lock, have reached the nodes that reach
// names. If no peer stores them, it succeeds only when it is confirmed that no other node can take the lock over. It
// waits for an expired lock to be reacquired.
func (h *PathLock) Sync(ctx context.Context, paths []string, reach SyncLevel) error {
	if h.grant == nil {
		return h.m.awaitSyncLevel(ctx, paths, reach, nil)
	}
	if err := h.m.fences.Sync(); err != nil || reach == ReachLocal {
		return err
	}
	for {
		if err := h.deliver(ctx, paths, reach); err != errUndelivered {
			return err
		}
		h.AwaitRegain(ctx)
		switch {
		case isInterrupted(ctx):
			return context.Canceled
		case !h.Valid():
			return errUndelivered
		}
	}
}

// isInterrupted reports whether ctx has ended other than by its timeout.
func isInterrupted(ctx context.Context) bool { return errors.Is(context.Cause(ctx), context.Canceled) }

// deliver waits once for peers to store paths. If none does, it confirms that this node is not cut off from the lock
// service. It returns errUndelivered if the lock expires.
func (h *PathLock) deliver(ctx context.Context, paths []string, reach SyncLevel) error {
	for confirmed := false; ; confirmed = true {
		var reached, expired bool
		err := h.m.awaitSyncLevel(ctx, paths, reach, func(peerHas bool) bool {
			reached, expired = peerHas, !h.Valid()
			return expired
		})
		switch {
		case expired, !h.Valid():
			return errUndelivered
		case err != nil, reached, confirmed && !h.m.awaitsLeader(), h.isCheckedOut():
			return err
		}
		// If the leader was unreachable and is back, the peers may be back too, so wait for them again.
		if late, err := h.confirm(ctx, paths); err != nil || !late || ctx.Err() != nil {
			return err
		}
	}
}

// confirm waits until the lock service answers a query, which proves that this node is not cut off, or until peers
// store the paths after all. late reports that the leader was absent meanwhile.
func (h *PathLock) confirm(ctx context.Context, paths []string) (late bool, err error) {
	m := h.m
	var asking sync.WaitGroup
	defer asking.Wait()
	unanswered, answered := context.WithCancel(context.Background())
	defer answered()
	asking.Go(func() {
		defer answered()
		for {
			if _, err := m.Locks.Claims(unanswered, onePath(h.path)); err == nil || timers.Sleep(unanswered, retryInterval) != nil {
				return
			}
		}
	})
	var w deliveryWait
	lacks := func(path string) bool { return !m.hasReached(m.need(path, time.Time{}), ReachPeer) }
	ended := m.Loop.Await(unanswered, func() bool {
		timers.ResetIdle(ctx)
		w.probe(m, time.Now())
		switch late = late || m.PublishLocks.LeaderAbsent(); {
		case isInterrupted(ctx):
			err = context.Canceled
		case !h.Valid():
			err = errUndelivered
		}
		return err != nil || !slices.ContainsFunc(paths, lacks)
	})
	switch {
	case ended != nil && !errors.Is(ended, context.Canceled):
		return late, ended
	case err == nil && !h.Valid():
		return late, errUndelivered
	}
	return late, err
}
