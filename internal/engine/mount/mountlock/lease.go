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

// This file has the rule of waiting: silence is no error while this node's lease is valid. A program that has a lock,
// or asks for one, waits until the leader answers or the lease ends.

// awaitsLeader reports whether the leader's answer is late, and the lease still valid. No time-out counts meanwhile.
func (m *Manager) awaitsLeader() bool {
	return m.Locks != nil && m.Locks.Unheard() > barriers.ProbeAfter && m.Locks.Guaranteed()
}

// lacksMajority reports whether the lease has ended, and no new one is to be expected.
func (m *Manager) lacksMajority() bool {
	state := m.PublishLocks.State(time.Now())
	return !m.Locks.Guaranteed() && (state == reconcile.NoLocks || state == reconcile.LocksCutOff)
}

// OutlastSilence waits while the leader is silent, and reports whether it was, and h is still valid. What has failed
// for lack of a peer may then be tried again.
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

// Sync is AwaitSyncLevel for paths that were added. Without a peer it succeeds only if no other node can take the lock
// over.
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

// isInterrupted reports whether ctx has ended other than by its time-out.
func isInterrupted(ctx context.Context) bool { return errors.Is(context.Cause(ctx), context.Canceled) }

// deliver is Sync until the lock expires. Then the error is errUndelivered.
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
		// After a silence of the leader, the peers may be back too.
		if late, err := h.confirm(ctx, paths); err != nil || !late || ctx.Err() != nil {
			return err
		}
	}
}

// confirm returns when the lock table has shown that this node is not cut off, or peers store the paths after all. late
// says that the leader was absent meanwhile.
func (h *PathLock) confirm(ctx context.Context, paths []string) (late bool, err error) {
	m := h.m
	var asking sync.WaitGroup
	defer asking.Wait()
	unanswered, answered := context.WithCancel(context.Background())
	defer answered()
	asking.Go(func() {
		defer answered()
		for {
			if _, err := m.Locks.Claims(unanswered, onePath(h.path)); err == nil || timers.Sleep(unanswered, askAgainTime) != nil {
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
