package replica

import (
	"context"
	"errors"
	"io/fs"

	"resonate/internal/engine/safety/undelete"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file connects package undelete to the replica.

func (r *Replica) initUndelete() {
	r.deletions = undelete.NewRun(r.folder, r.loop)
	r.undeleter = &undelete.Restorer{
		Loop: r.loop, Log: r.log,
		Applying: func(covers func(string) bool) bool {
			return r.backlog.busyAt(reconcile.Receiving|reconcile.Settling, covers)
		},
		Restore: func(ctx context.Context, covers func(string) bool) (int, error) {
			return r.restorer.Undelete(ctx, undeleteHost{historyHost{r}}, covers)
		},
	}
}

// withdrawDeletions takes back the deletions that were a part of the folder's removal, if that has ended the loop.
func (r *Replica) withdrawDeletions() {
	paths := r.deletions.OfRemoval()
	if len(paths) == 0 {
		return
	}
	r.log.Warn("the folder was moved or removed: asking the connected peers to restore what was deleted with it", "paths", len(paths))
	if err := r.backups.SaveWithdrawn(paths); err != nil {
		r.log.Warn("cannot save the list of those paths: a moved folder will hold them for approval", "cause", err)
	}
	undelete.Withdraw(r.sessions, paths)
}

// An undeleteHost is a historyHost that replaces nothing. A user, or another peer that restores, may be faster.
type undeleteHost struct{ historyHost }

func (h undeleteHost) Put(ctx context.Context, temp, path string, attrs *merkle.Attributes) error {
	return h.r.loop.Try(context.WithoutCancel(ctx), func() error {
		if h.r.folder.DiskAt(path).Kind != 0 {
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

func (h undeleteHost) Mkdir(ctx context.Context, path string, mode uint32, attrs *merkle.Attributes) error {
	if err := h.historyHost.Mkdir(ctx, path, mode, attrs); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}
