package replica

import (
	"context"
	"errors"
	"io/fs"

	"resonate/internal/engine/history"
	"resonate/internal/engine/safety/wipeguard"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// When a user removes the whole folder, or moves it to another disk, its files are deleted one by one. Some of those
// deletions are published before the marker is gone and the replica stops. This file then asks the peers to restore the
// files, and restores them when a peer asks. Package wipeguard has the rules.

func (r *Replica) initWipeGuard() {
	r.deletions = wipeguard.NewRun(r.folder, r.loop)
	r.undeleter = &wipeguard.Restorer{
		Loop: r.loop, Log: r.log,
		Applying: func(covers func(string) bool) bool {
			return r.backlog.busyAt(reconcile.Receiving|reconcile.Settling, covers)
		},
		Restore: func(ctx context.Context, covers func(string) bool) (int, error) {
			isFree := func(path string) bool { return r.folder.DiskAt(path).Kind == 0 }
			return r.restorer.Undelete(ctx, undoHost{historyHost{r}, isFree}, covers)
		},
	}
}

// withdrawDeletions runs after the loop has ended. If the folder was removed, it asks the connected peers to undo the
// deletions that were part of the removal, and prepares the same for a store.
func (r *Replica) withdrawDeletions() {
	paths := r.deletions.OfRemoval()
	if len(paths) == 0 {
		return
	}
	r.log.Warn("the folder was moved or removed: asking the connected peers to restore what was deleted with it", "paths", len(paths))
	if err := r.backups.SaveWithdrawn(paths); err != nil {
		r.log.Warn("cannot save the list of those paths: a moved folder will hold them for approval", "cause", err)
	}
	if op, err := r.begin(merkle.Token{}); err != nil {
		r.log.Warn("cannot take those deletions back in a store", "cause", err)
	} else {
		r.withdrawal = r.deletions.Withdrawal(r.tree, op.by)
	}
	wipeguard.Withdraw(r.sessions, paths)
}

// A Withdrawal has the versions that undo, in a store, the deletions that were part of the folder's removal.
type Withdrawal = wipeguard.Withdrawal

// Withdrawal returns the Withdrawal of a replica that has stopped because its folder was removed, and otherwise nil.
func (r *Replica) Withdrawal(ctx context.Context) *Withdrawal {
	if !errors.Is(context.Cause(r.ctx), ErrStopped) {
		return nil
	}
	select {
	case <-r.loop.Ended():
		return r.withdrawal
	case <-ctx.Done():
		return nil
	}
}

// An undoHost is a historyHost for a restore that runs in the background. A user, or another peer that restores the
// same files, may write a path first. So it skips the paths for which mayPut is false, which it calls on the loop.
type undoHost struct {
	historyHost
	mayPut func(path string) bool
}

func (h undoHost) Put(ctx context.Context, temp, path string, attrs *merkle.Attributes) error {
	return h.r.loop.Try(context.WithoutCancel(ctx), func() error {
		if !h.mayPut(path) {
			h.r.temps.RemoveOrRetry("restore.remove", temp)
			return nil
		}
		err := h.r.applier.putBack(temp, path)
		if err == nil {
			h.noteRestored(path, attrs)
			h.r.markForScan(path)
		}
		return err
	})
}

func (h undoHost) PutDatabase(ctx context.Context, database history.Fetched, journals []history.Fetched) error {
	return h.putDatabaseIf(ctx, database, journals, h.mayPut)
}

func (h undoHost) Mkdir(ctx context.Context, path string, mode uint32, attrs *merkle.Attributes) error {
	if err := h.historyHost.Mkdir(ctx, path, mode, attrs); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}
