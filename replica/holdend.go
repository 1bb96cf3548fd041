package replica

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/locking"
	"resonate/watcher"
)

// This file ends a Hold when the changes that were made under it are published.

// released are the holds that are to end, from whichever goroutine.
type released struct {
	mu      sync.Mutex
	list    []*Hold
	more    chan struct{}
	gathers bool // more is told of later

	since   time.Time       // when the window began in which files are counted
	files   map[string]bool // changed since
	rushing bool            // there were many in the one before
}

// While a program changes many files at once, their changes gather and are published together. That takes a third less
// processor time, which the program needs.
const (
	rushRest  = 100 * time.Millisecond
	rushTime  = 100 * time.Millisecond
	rushFiles = 16 // in that time
)

// rushes counts a file that was changed, and tells whether many are. The caller holds the mutex.
func (q *released) rushes(path string, now time.Time) bool {
	if past := now.Sub(q.since); past > rushTime {
		q.rushing = len(q.files) > rushFiles && past < 2*rushTime
		q.since, q.files = now, make(map[string]bool)
	}
	q.files[path] = true
	return q.rushing || len(q.files) > rushFiles
}

// tell wakes EndHolds to end the released holds.
func (q *released) tell() {
	q.mu.Lock()
	q.gathers = false
	q.mu.Unlock()
	select {
	case q.more <- struct{}{}:
	default:
	}
}

// End releases the lock once all changes made under it are published. It does not wait for that.
func (h *Hold) End() {
	if h.grant == nil {
		return
	}
	h.r.holdsMu.Lock()
	h.r.programs = slices.DeleteFunc(h.r.programs, func(o *Hold) bool { return o == h })
	h.r.holdsMu.Unlock()
	q := &h.r.released
	q.mu.Lock()
	q.list = append(q.list, h)
	later := q.rushes(h.path, time.Now()) && !h.sure && h.section.Load() == nil // another node may wait for what a program has locked
	gathers := q.gathers
	q.gathers = gathers || later
	q.mu.Unlock()
	if !later {
		q.tell()
	} else if !gathers {
		h.r.watcher.Gather(rushRest)
		time.AfterFunc(rushRest, q.tell)
	}
}

// EndHolds ends the released holds, until ctx ends.
func (r *Replica) EndHolds(ctx context.Context) {
	for {
		r.released.mu.Lock()
		fresh := r.released.list
		r.released.list = nil
		r.released.mu.Unlock()
		if len(fresh) > 0 {
			short, cancel := context.WithTimeout(ctx, publishMost)
			// If this fails, as on a full disk, the locks end before the changes are known. These then meet other
			// versions as in any conflict.
			_ = r.flushWatcher(short)
			cancel()
			for _, h := range fresh {
				h.until = time.Now().Add(publishMost)
			}
			if r.loop.Do(ctx, func() { r.ending = append(r.ending, fresh...) }) != nil {
				return // the loop has ended, or is about to
			}
		}
		select {
		case <-r.released.more:
		case <-ctx.Done():
			return
		}
	}
}

// fewChanges are looked through after each turn of the loop, more of them at intervals.
const fewChanges = 100

// endPublished ends the holds whose changes are all published. A change that is held back delays the end only until
// Hold.until.
func (r *Replica) endPublished(now time.Time) {
	r.allowFastHolds(false)
	if len(r.ending) == 0 || r.paths.count(changedHere)+r.paths.count(beingRead) > fewChanges && now.Sub(r.endedLast) < awaitStep {
		return
	}
	r.endedLast = now
	under := slices.DeleteFunc(append(r.paths.sorted(beingRead), r.paths.sorted(changedHere)...), r.fences.withholds)
	slices.Sort(under)
	r.ending = slices.DeleteFunc(r.ending, func(h *Hold) bool {
		waits := slices.ContainsFunc(h.scopes, func(s locking.Scope) bool {
			i, _ := slices.BinarySearch(under, s.Path)
			return i < len(under) && strings.HasPrefix(under[i], s.Path)
		})
		if waits && now.Before(h.until) || !r.fences.mayEnd(h, now) {
			return false
		}
		h.drop()
		r.loop.WakeIn(0)
		return true
	})
	r.loop.WakeIn(awaitStep)
}

// Wrote has the loop look at a file that a mount has closed. The watcher reports it, too, but waits first, because it
// saw the writes.
func (r *Replica) Wrote(path string) {
	r.released.mu.Lock()
	many := r.released.rushes(path, time.Now())
	r.released.mu.Unlock()
	if many {
		return // the watcher tells of all at once
	}
	// If the queue is full, the loop has enough to do until the watcher reports the file.
	r.loop.TryPost(func() { r.observe(watcher.Batch{Paths: []string{path}}) })
}

// flushWatcher returns when all that was changed so far is known to the loop.
func (r *Replica) flushWatcher(ctx context.Context) error {
	var w *watcher.Watcher
	if err := r.loop.Do(ctx, func() { w = r.watcher }); err != nil { // it is there once the loop runs
		return err
	}
	return w.Flush(ctx)
}
