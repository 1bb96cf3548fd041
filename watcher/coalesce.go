package watcher

import (
	"context"
	"sync/atomic"
	"time"
)

// Each batch costs the reader a turn, and its peers a message and a flush. So in a rush, when a program changes many
// files, events gather until RushPause after the last batch. They gather no longer once they have stopped coming, once
// the feed is half full, or for a Flush.

const (
	// RushPause is the longest that a change waits for others.
	RushPause = 100 * time.Millisecond

	rushFiles = 32 // more paths than this within rushTime are a rush, which then lasts for rushTime
	rushTime  = 250 * time.Millisecond
	rushGap   = 10 * time.Millisecond // without an event
)

// A burstCounter counts the reported paths. A file that changes again and again counts once.
type burstCounter struct {
	until atomic.Pointer[time.Time] // nil: there has been none

	// The rest belongs to Run.
	paths    map[string]bool
	since    time.Time // when the count of paths began
	reported time.Time // when the last batch was made
	gathered bool      // events have gathered since
	cut      bool      // a Sync has ended the last wait
}

// note counts the paths of a batch.
func (r *burstCounter) note(paths []string, now time.Time) {
	r.reported, r.gathered = now, false
	if r.paths == nil || now.Sub(r.since) > rushTime {
		r.paths, r.since = make(map[string]bool), now
	}
	for _, path := range paths {
		if r.paths[path] = true; len(r.paths) > rushFiles {
			r.paths, r.since = make(map[string]bool), now
			r.until.Store(new(now.Add(rushTime)))
			return
		}
	}
}

// Rushing reports whether many files are being changed, so that their events gather.
func (w *Watcher) Rushing() bool {
	until := w.rush.until.Load()
	return until != nil && time.Now().Before(*until)
}

// awaitRush lets the events of the next batch gather, unless they have, and reports whether it has waited.
//
// The reader calls Sync to learn whether a deletion was a rename. That must not make a change wait twice. But if each
// Sync ended the wait, a series of deletions would never gather. So every other one does.
func (w *Watcher) awaitRush(ctx context.Context) bool {
	r := &w.rush
	if r.gathered || w.out != nil || len(w.todo) > 0 {
		return false
	}
	if w.release(); w.anyWaiting(func(f *flush) bool { return !f.quick || f.waited }) {
		return false
	}
	r.gathered, r.cut = true, w.sleepInRush(ctx, !r.cut)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range w.flushes {
		f.waited = true
	}
	return true
}

// sleepInRush returns when the events have gathered. It reports whether a Sync has ended that, if syncEnds allows it.
func (w *Watcher) sleepInRush(ctx context.Context, syncEnds bool) (cut bool) {
	end, gap := time.NewTimer(time.Until(w.rush.reported.Add(RushPause))), time.NewTicker(rushGap)
	defer end.Stop()
	defer gap.Stop()
	for queued := len(w.feed.events); queued < cap(w.feed.events)/2 && !w.anyFlush(); {
		if syncEnds && w.anyWaiting(func(f *flush) bool { return f.quick }) {
			return true
		}
		select {
		case <-w.asked:
			defer signal(w.asked) // pass the signal on to Run
		case <-gap.C:
			before := queued
			if queued = len(w.feed.events); queued == before {
				return false
			}
		case <-end.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return false
}
