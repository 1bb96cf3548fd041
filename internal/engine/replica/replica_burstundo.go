package replica

import (
	"context"
	"time"

	"resonate/internal/engine/safety/burstundo"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/merkle"
)

// This file connects package burstundo to the history.

// restoredTimeout is how long undoBurst waits for the restored versions to be sent.
const restoredTimeout = 8 * time.Second

// AwaitTakenBack returns when a revert has taken back as much of the sent changes as it can for now.
func (r *Replica) AwaitTakenBack(ctx context.Context) error {
	return r.loop.Await(ctx, func() bool { return !r.sent.Busy() })
}

// undoBurst is burstundo.Worker.Restore. The changes stay due until their restored versions are published, so that
// these are not held, not even after a restart.
func (r *Replica) undoBurst(ctx context.Context, changes map[string]burstundo.Change) (map[string]bool, error) {
	host := undoHost{historyHost{r}, r.mayUndoBurst}
	out, err := r.restorer.TakeBack(ctx, host, changes)
	if _, failed := host.Settle(ctx, "", restoredTimeout); failed != nil {
		return nil, failed
	}
	r.loop.Post(func() {
		for _, path := range out.Lost {
			r.lostVersions.Report(path, lostversions.NotKept)
		}
	})
	return out.Done, err
}

// mayUndoBurst reports whether a path has no new work of a user. It ends the revert of a held change there, which would
// only bring back what the burst has sent.
func (r *Replica) mayUndoBurst(path string) bool {
	if h := r.at(path).held; h != nil && h.Reverting && r.applier.asUndone(path) == nil {
		r.approvals.leaveToUser(path)
	} else if info, err := r.root.Lstat(path); err == nil && !folder.SameDisk(r.catalog.CurrentDisk(path), info) || r.at(path).is(unpublished) {
		return false
	}
	if r.tree.Kind(path) != merkle.Dir && r.tree.Get(path).Live() {
		r.paths.mark(path, approved) // it may have another name than the change that is due
	}
	return true
}
