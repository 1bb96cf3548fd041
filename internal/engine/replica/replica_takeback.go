package replica

import (
	"context"
	"time"

	"resonate/internal/engine/safety/takeback"
	"resonate/internal/engine/state/lineage"
	"resonate/internal/folder"
	"resonate/merkle"
)

// This file connects package takeback to the history.

// restoredPatience is how long takeBack waits for the restored versions to be sent.
const restoredPatience = 8 * time.Second

// AwaitTakenBack returns when a revert has taken back as much of the sent changes as it can for now.
func (r *Replica) AwaitTakenBack(ctx context.Context) error {
	return r.loop.Await(ctx, func() bool { return !r.sent.Busy() })
}

// takeBack is takeback.Worker.Restore. The changes stay due until their restored versions are published, so that these
// are not held, not even after a restart.
func (r *Replica) takeBack(ctx context.Context, changes map[string]takeback.Change) (map[string]bool, error) {
	host := undoHost{historyHost{r}, r.mayTakeBack}
	out, err := r.restorer.TakeBack(ctx, host, changes)
	if _, failed := host.Settle(ctx, "", restoredPatience); failed != nil {
		return nil, failed
	}
	r.loop.Post(func() {
		for _, path := range out.Lost {
			r.lineage.Report(path, lineage.NotKept)
		}
	})
	return out.Done, err
}

// mayTakeBack reports whether a path has no new work of a user. It ends the revert of a held change there, which would
// only bring back what the burst has sent.
func (r *Replica) mayTakeBack(path string) bool {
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
