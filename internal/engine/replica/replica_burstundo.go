package replica

import (
	"context"
	"time"

	"resonate/internal/engine/safety/burstundo"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/merkle"
)

// When the user reverts a burst, its first changes have already been published (approvals_sent.go). This file undoes
// those by restoring the earlier versions from the history, this node's or a peer's.

// restoredTimeout is how long undoBurst waits for the restored versions to be sent.
const restoredTimeout = 8 * time.Second

// AwaitTakenBack returns when the current attempt to undo the published changes of a reverted burst has ended. Changes
// that it could not undo are retried later.
func (r *Replica) AwaitTakenBack(ctx context.Context) error {
	return r.loop.Await(ctx, func() bool { return !r.sent.Busy() })
}

// undoBurst implements burstundo.Worker.Restore, and returns the paths that are done. It waits for the restored
// versions to be published first. Until then the changes stay on the worker's list, which keeps the restored files from
// being held as a new burst, even after a restart.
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

// mayUndoBurst reports whether path may be restored, which it may not if a user has changed it since. If a held change
// is being undone there, it cancels that undo, which would only bring back the version that the burst has published.
func (r *Replica) mayUndoBurst(path string) bool {
	if h := r.at(path).held; h != nil && h.Reverting && r.applier.asUndone(path) == nil {
		r.approvals.leaveToUser(path)
	} else if info, err := r.root.Lstat(path); err == nil && !folder.SameDisk(r.catalog.CurrentDisk(path), info) || r.at(path).is(unpublished) {
		return false
	}
	if r.tree.Kind(path) != merkle.Dir && r.tree.Get(path).Live() {
		r.paths.mark(path, approved) // the restore is no burst, even if the burst's list has another name for the file
	}
	return true
}
