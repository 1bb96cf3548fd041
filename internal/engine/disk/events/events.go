// Package events gives any goroutine access to a replica's watcher, which exists only once the replica runs.
package events

import (
	"context"
	"sync"
	"time"

	"resonate/internal/engine/state/loop"
	"resonate/watcher"
)

// A Source stands for the watcher of one folder. It is safe for concurrent use.
type Source struct {
	loop    *loop.Loop
	started chan struct{} // closed when watcher is set
	watcher *watcher.Watcher

	mu       sync.Mutex
	deferred bool // see Defer
	recheck  bool // Watch was called before Start
}

// New returns a Source whose events go to l.
func New(l *loop.Loop) *Source { return &Source{loop: l, started: make(chan struct{})} }

// Start supplies the watcher. Call it once.
func (s *Source) Start(w *watcher.Watcher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watcher = w; s.recheck {
		w.Recheck(".")
	}
	close(s.started)
}

// Defer says that only the top directory is to be watched, until Watch is called. Call it before the watcher is made.
func (s *Source) Defer() { s.deferred = true }

// Deferred reports whether Defer applies: changes below the top directory then raise no events.
func (s *Source) Deferred() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.deferred
}

// Watch ends the effect of Defer. The folder is then scanned again, and a later Flush waits for that to be requested.
func (s *Source) Watch() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.deferred {
		return
	}
	if s.deferred, s.recheck = false, s.watcher == nil; !s.recheck {
		s.watcher.Recheck(".")
	}
}

// Flush returns when the loop has been given the events of all changes made so far. It does not wait for the scans
// that those events start, nor for the first one. The loop must not call it.
func (s *Source) Flush(ctx context.Context) error { return s.await(ctx, (*watcher.Watcher).Flush) }

// Sync is Flush, but does not wait for files that are being written.
func (s *Source) Sync(ctx context.Context) error { return s.await(ctx, (*watcher.Watcher).EndPauses) }

func (s *Source) await(ctx context.Context, flush func(*watcher.Watcher, context.Context) error) error {
	select {
	case <-s.loop.Ended():
		return loop.ErrStopped
	default:
	}
	select {
	case <-s.started:
		return flush(s.watcher, ctx)
	case <-s.loop.Ended():
		return loop.ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Pausing returns the changed files that the watcher withholds until Sync, because they change again and again.
func (s *Source) Pausing() []string {
	select {
	case <-s.started:
		return s.watcher.Pausing()
	default:
		return nil
	}
}

// Rushing reports whether many files are being changed, so that their events gather.
func (s *Source) Rushing() bool {
	select {
	case <-s.started:
		return s.watcher.Rushing()
	default:
		return false
	}
}

// Gather lets events accumulate for d, unless Flush is called.
func (s *Source) Gather(d time.Duration) {
	select {
	case <-s.started:
		s.watcher.Gather(d)
	default:
	}
}
