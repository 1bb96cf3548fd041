package burstundo

import (
	"context"
	"log/slog"
	"maps"
	"time"

	"resonate/internal/engine/state/loop"
	"resonate/pkg/timers"
)

// This file undoes the published changes that the user has asked to revert, in the background, and retries until all
// are done. burstundo.go describes the whole.

// The delay before a retry doubles from firstRetry up to lastRetry.
const (
	firstRetry = 2 * time.Second
	lastRetry  = time.Hour
)

// A Worker undoes the published changes of a burst that the user has reverted. It belongs to a replica's loop.
type Worker struct {
	List *List
	Loop *loop.Loop
	Log  *slog.Logger
	// Restore publishes the earlier versions, and returns the paths that need no further try. It runs on a worker.
	Restore func(ctx context.Context, changes map[string]Change) (done map[string]bool, err error)

	running bool
	retry   timers.Backoff // zero: the next try is made at once
	retryAt time.Time
}

// Wake cancels the delay before the next try. Call it after a revert, and when a peer connects.
func (w *Worker) Wake() { w.retry, w.retryAt = timers.Backoff{}, time.Time{} }

// Busy reports whether an attempt to undo changes is running, or is about to.
func (w *Worker) Busy() bool { return w.running || w.retry.Last() == 0 && w.List.due > 0 }

// StartWhenDue starts to undo the reverted changes on a worker, unless that is running or waits for a retry.
func (w *Worker) StartWhenDue(now time.Time) {
	if w.running || w.List.due == 0 {
		return
	}
	if now.Before(w.retryAt) {
		w.Loop.WakeIn(w.retryAt.Sub(now))
		return
	}
	changes := maps.Collect(w.List.Due())
	w.running = true
	w.retry.Next(firstRetry, lastRetry)
	w.Loop.Go(func() {
		done, err := w.Restore(w.Loop.Context(), changes)
		w.Loop.Post(func() { w.ended(done, err) })
	})
}

func (w *Worker) ended(done map[string]bool, err error) {
	w.running, w.retryAt = false, time.Now().Add(w.retry.Last())
	if failed := w.List.drop(func(path string, c Change) bool { return done[path] && c.stage == due }); failed != nil {
		w.Log.Debug("the next start examines the reverted files again", "cause", failed)
	}
	if err != nil && w.retry.Last() == firstRetry && w.Loop.Context().Err() == nil {
		w.Log.Warn("some changes that were sent before the hold are not reverted yet", "cause", err,
			"remedy", "connect a machine that had the files; resonate held lists them")
	}
}
