package mountlock

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/pathview"
	"resonate/watcher"
)

// This file releases holds, the mount's locks on paths. A release ends only the hold's use of the lock. The node keeps
// its delegation until another node asks for it, so the next write needs no message.
//
// The next holder must get all changes that were made under a hold, so the lock outlasts the mount's call:
//
//   1. The mount calls fusefs.PathLock.Release, which node/mounted.go passes to End.
//   2. End queues the hold, and returns at once.
//   3. EndHolds, on its own goroutine, waits until the watcher has reported all changes so far, for at most
//      publishTimeout (5 seconds). It then passes the hold to the loop.
//   4. EndPublished, on the loop, waits until those changes are published, again for at most publishTimeout. That time
//      restarts while a locked file is being hashed. For a program's lock, it also waits until peers have the changes,
//      or have made no progress for deliverTimeout (10 seconds).
//   5. drop (use.go) unregisters the hold, and calls publishlock.Manager.EndUses, or EndShared for a shared hold.
//   6. EndUses tells the lock service. When the last use of a path has ended, another node can get its lock.
//
// After a timeout the lock is released all the same, and a change that is published later may conflict.

// released is the queue of PathLocks that are to end. Any goroutine may add to it.
type released struct {
	mu      sync.Mutex
	list    []*PathLock
	more    chan struct{}
	gathers bool // a timer will call wake
	// flushing has the holds that were taken from list, and wait for the watcher to report their changes.
	flushing []*PathLock

	scanned string // the file that Wrote has last passed to the loop, until its hold is released
}

// rushPause is how long releases are batched while the watcher batches a flood of events.
const rushPause = watcher.RushPause

// WritePause is how long the watcher batches events after a write in the mount, so that a series of writes needs one
// check. The mount itself reports a closed file (Wrote). The watcher's later report makes the loop read the file again,
// which must not delay sending it. So the release of that file's hold, which flushes the watcher, is delayed by the
// same time.
const WritePause = 4 * time.Millisecond

// unreported reports whether a released hold may have changes that the watcher has not reported yet. A later change
// must not be scanned before those. If scanned is a single path, a hold on just that path does not count.
func (q *released) unreported(scanned ...string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	other := func(h *PathLock) bool {
		return len(scanned) != 1 || len(h.scopes) != 1 || h.scopes[0] != onePath(scanned[0])
	}
	return slices.ContainsFunc(q.list, other) || slices.ContainsFunc(q.flushing, other)
}

// scansNow reports whether a closed file can be scanned before the watcher reports it, without overtaking an earlier
// change. If so, it remembers the path for pauseFor.
func (q *released) scansNow(path string) bool {
	if q.unreported(path) {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.scanned = path
	return true
}

// wake wakes EndHolds to end the released holds.
func (q *released) wake() {
	q.mu.Lock()
	q.gathers = false
	q.mu.Unlock()
	select {
	case q.more <- struct{}{}:
	default:
	}
}

// End releases the lock once all changes made under it are published, or a timeout has passed. It does not wait for
// that. The top of this file lists the steps.
func (h *PathLock) End() {
	if h.grant == nil {
		h.endPrivacy()
		return
	}
	h.m.mu.Lock()
	h.m.programs = slices.DeleteFunc(h.m.programs, func(o *PathLock) bool { return o == h })
	h.m.mu.Unlock()
	q := &h.m.released
	q.mu.Lock()
	q.list = append(q.list, h)
	pause, gathers := q.pauseFor(h, h.m.Events.Rushing()), q.gathers
	q.gathers = gathers || pause == rushPause
	q.mu.Unlock()
	if pause == 0 {
		q.wake()
	} else if !gathers {
		h.m.Events.Gather(WritePause)
		time.AfterFunc(pause, q.wake)
	}
}

// pauseFor returns how long End delays waking EndHolds for the released lock h, so that the watcher can batch events.
// rushes says that the watcher is handling a flood of them. A program's lock is never delayed. The caller holds q.mu.
func (q *released) pauseFor(h *PathLock, rushes bool) time.Duration {
	scanned := q.scanned == h.path
	q.scanned = ""
	switch {
	case h.isAwaited():
		return 0
	case rushes:
		return rushPause
	case scanned:
		return WritePause
	}
	return 0
}

// EndHolds runs until ctx ends. It takes the released locks that End has queued, waits until the watcher has reported
// the changes under them, and passes them to the loop.
func (m *Manager) EndHolds(ctx context.Context) {
	for {
		m.released.mu.Lock()
		fresh := m.released.list
		m.released.list, m.released.flushing = nil, fresh
		m.released.mu.Unlock()
		if len(fresh) > 0 {
			m.awaitEvents(ctx)
			m.released.mu.Lock()
			m.released.flushing = nil
			m.released.mu.Unlock()
			if m.endWhenPublished(ctx, fresh...) != nil {
				return // the loop has ended, or is about to
			}
		}
		select {
		case <-m.released.more:
		case <-ctx.Done():
			return
		}
	}
}

// awaitEvents returns when the watcher has reported the changes so far. If that fails, as on a full disk, the locks end
// before the changes are known, which may then conflict.
func (m *Manager) awaitEvents(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	_ = m.Events.Flush(ctx)
}

// endWhenPublished passes released locks to the loop, which ends them when their changes are published, or after
// publishTimeout.
func (m *Manager) endWhenPublished(ctx context.Context, holds ...*PathLock) error {
	for _, h := range holds {
		h.until = time.Now().Add(publishTimeout)
	}
	return m.Loop.Do(ctx, func() { m.ending = append(m.ending, holds...) })
}

// Up to fewChanges changes are examined after each turn of the loop; more are examined at intervals. These grow by
// restPerChange for each change and hold, so that a large archive costs no more for each file than a small one.
const (
	fewChanges    = 100
	restPerChange = 50 * time.Microsecond
	longestRest   = 250 * time.Millisecond
)

// isAwaited reports whether a program has locked what the hold covers, so that another node may wait for it.
func (h *PathLock) isAwaited() bool { return h.o.Guaranteed || h.section.Load() != nil }

// checkInterval returns how often to check whether the released locks can end. unsent is the number of unpublished
// changes.
func (m *Manager) checkInterval(unsent int) time.Duration {
	if unsent <= fewChanges || slices.ContainsFunc(m.ending, (*PathLock).isAwaited) {
		return loop.PollInterval
	}
	return min(time.Duration(unsent+len(m.ending))*restPerChange, longestRest)
}

// EndPublished ends the released locks whose changes are all published, and for a program's lock, have reached the
// peers. A change that cannot be published delays the end only for publishTimeout.
func (m *Manager) EndPublished(now time.Time) {
	m.allowFastHolds(false)
	if len(m.ending) == 0 {
		return
	}
	paths := m.Host.Paths()
	unsent := paths.Count(pathview.Changed) + paths.Count(pathview.Reading)
	interval := m.checkInterval(unsent)
	if wait := interval - now.Sub(m.endedLast); unsent > fewChanges && wait > 0 {
		m.Loop.WakeIn(wait)
		return
	}
	m.endedLast = now
	under := slices.AppendSeq(slices.Collect(paths.With(pathview.Reading)), paths.With(pathview.Changed))
	under = slices.DeleteFunc(under, m.Withholds)
	slices.Sort(under)
	m.ending = slices.DeleteFunc(m.ending, func(h *PathLock) bool {
		if !h.Shared() && m.awaitsPublication(h, under, now) || !m.mayEnd(h, now) {
			return false
		}
		h.drop()
		m.Loop.WakeIn(0)
		return true
	})
	m.Loop.WakeIn(interval)
}

// awaitsPublication reports whether the released lock h must stay because it covers one of the unpublished paths in
// unsent, which is sorted. Its timeout restarts while a locked file is being hashed.
func (m *Manager) awaitsPublication(h *PathLock, unsent []string, now time.Time) (waits bool) {
	for _, s := range h.scopes {
		i, _ := slices.BinarySearch(unsent, s.Path)
		for ; i < len(unsent) && strings.HasPrefix(unsent[i], s.Path); i++ {
			if !h.covers(unsent[i]) {
				continue
			}
			if h.isAwaited() { // a program's lock, which an archiver does not take
				m.Host.SkipWait(unsent[i])
			}
			if waits = true; m.isBeingRead(unsent[i]) && InScopes(h.scopes, unsent[i]) {
				h.until = now.Add(publishTimeout)
				return true
			}
		}
	}
	return waits && now.Before(h.until)
}

// Wrote makes the loop scan a file that a mount has closed. The watcher reports it too, but only after a delay.
func (m *Manager) Wrote(path string) {
	if m.Events.Rushing() || !m.released.scansNow(path) {
		return // the watcher reports them all at once, and in order
	}
	// If the queue is full, the loop has enough to do until the watcher reports the file.
	m.Loop.TryPost(func() { m.Host.Observe(path) })
}
