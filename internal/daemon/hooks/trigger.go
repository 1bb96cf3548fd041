package hooks

import (
	"context"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
)

const (
	// quietPeriod is how long no change must arrive before a command runs. Files that are saved together arrive within
	// it.
	quietPeriod = time.Second
	// longestDelay ends the wait for a quiet period, so that a command also runs under constant changes.
	longestDelay = 30 * time.Second
)

// A Trigger says when changes at or below a path have ended.
type Trigger struct {
	path  string
	local bool
	fired chan struct{}
}

// NewTrigger returns a trigger for changes from peers, and with local also for those of this machine.
func NewTrigger(path string, local bool) *Trigger {
	return &Trigger{path, local, make(chan struct{}, 1)}
}

// Note fires the trigger if an event may be a change at or below its path, or of a whole parent directory. It never
// fails.
func (t *Trigger) Note(e control.Event) error {
	about := func(path string) bool { return folder.Below(t.path)(path) || folder.Below(path)(t.path) }
	isChange := e.Kind == "applied" || e.Kind == "conflict" || e.Kind == "published" && t.local
	if e.Kind == control.EventLost || isChange && (about(e.Path) || e.From != "" && about(e.From)) {
		t.Fire()
	}
	return nil
}

// Fire has the present or the next Wait return.
func (t *Trigger) Fire() {
	select {
	case t.fired <- struct{}{}:
	default:
	}
}

// Wait returns when the trigger has fired, and then has been quiet, or ctx is done.
func (t *Trigger) Wait(ctx context.Context) error {
	var quiet, latest <-chan time.Time
	for {
		select {
		case <-t.fired:
			if quiet = time.After(quietPeriod); latest == nil {
				latest = time.After(longestDelay)
			}
			continue
		case <-quiet:
		case <-latest:
		case <-ctx.Done():
		}
		return ctx.Err()
	}
}
