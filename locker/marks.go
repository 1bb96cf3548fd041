package locker

import (
	"context"
	"slices"
	"time"

	"resonate/locking"
)

// Timing of MarkLocked.
const (
	markInterval = 2 * time.Second  // polling interval; the leader does not push the list
	markPatience = 30 * time.Second // after this long without an answer, nothing counts as held
)

// MarkLocked marks the files in the folder that other nodes have locked, until ctx ends.
func (l *Locker) MarkLocked(ctx context.Context) error {
	tick := time.NewTicker(markInterval)
	defer tick.Stop()
	var told []locking.Scope
	var heard time.Time
	for {
		held, err := l.heldElsewhere(ctx)
		switch {
		case err == nil:
			heard = time.Now()
		case time.Since(heard) < markPatience:
			held = told
		}
		if !slices.Equal(held, told) {
			l.files.MarkLocked(held)
			told = held
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// heldElsewhere returns the sorted path scopes of other nodes' explicit locks.
func (l *Locker) heldElsewhere(ctx context.Context) ([]locking.Scope, error) {
	claims, err := l.desk.Claims(ctx, locking.Scope{Kind: locking.Tree})
	if err != nil {
		return nil, err
	}
	var out []locking.Scope
	for _, c := range claims {
		if c.Held && !c.Delegation && c.Session.Node != l.self {
			out = append(out, c.Scopes...)
		}
	}
	slices.SortFunc(out, locking.Scope.Compare)
	return slices.Compact(out), nil
}
