package replica

import (
	"context"
	"errors"
	"slices"

	"resonate/locking"
)

// A command that runs under a lock with -rollback is undone if it fails. Package rollback copies the lock's scope
// first, and puts the files back. This file has the replica's entry points. The command's changes are collected as in
// replica_batch.go, so no peer sees them before it has succeeded.

// HoldUndoable keeps the changes in s from being published, like HoldBatch, for a command that is undone if it fails.
// It returns when everything in s is copied for that undo. If a path cannot be copied, the error names it.
func (r *Replica) HoldUndoable(ctx context.Context, id locking.RequestID, s locking.Scope) error {
	if r.o.Lazy {
		return errors.New("rollback is unavailable on a node that runs with -lazy")
	}
	if err := r.rollback.Begin(ctx, id, s); err != nil {
		return err
	}
	r.HoldBatch(id, s)
	return nil
}

// Withheld reports whether path is in the scope of a command that may still be undone. The loop must not call it.
func (r *Replica) Withheld(ctx context.Context, path string) (is bool) {
	return r.rollback.Any() && r.loop.Do(ctx, func() { is = r.rollback.Covers(path) }) == nil && is
}

// Undoable reports whether the command under a lock may still be undone.
func (r *Replica) Undoable(ctx context.Context, id locking.RequestID) (is bool) {
	return r.rollback.Has(ctx, id)
}

// KeepBatch keeps the changes of a command, for EndBatch to publish. It fails if their undo has begun.
func (r *Replica) KeepBatch(ctx context.Context, id locking.RequestID) error {
	return r.rollback.Keep(ctx, id)
}

// UndoBatch puts everything back as it was before the command under the lock id began. The error says what could not be
// put back, and where it is instead.
func (r *Replica) UndoBatch(ctx context.Context, id locking.RequestID) error {
	return r.rollback.Undo(ctx, id)
}

// A rollbackHost implements rollback.Host.
type rollbackHost struct{ r *Replica }

func (h rollbackHost) Ignores(path string) bool       { return h.r.ignores(path, false) }
func (h rollbackHost) DropBatch(id locking.RequestID) { h.r.batches.Drop(id) }
func (h rollbackHost) InWritable(path string, do func() error) error {
	return h.r.placer.InWritable(path, do)
}

func (h rollbackHost) Fetching(s locking.Scope) bool {
	r, inside := h.r, inScopes(s)
	return r.paths.any(inbound, func(p string) bool { return r.at(p).first().inProgress() && r.at(p).coveredBy(inside) })
}

func (h rollbackHost) Resume(s locking.Scope) {
	for path := range h.r.paths.with(inbound) {
		if s.Covers(onePath(path)) {
			h.r.resume(path)
		}
	}
}

// Rescan finds the state of s after an undo. It drops the changes that were found there earlier and scans their paths
// again, because the undo may have reversed them.
func (h rollbackHost) Rescan(s locking.Scope) error {
	r, covers := h.r, inScopes(s)
	for range 2 {
		if err := r.await(r.ctx, covers, stageRead); err != nil {
			return err
		}
		if err := r.loop.Do(r.ctx, func() {
			for path := range r.paths.with(changedHere) {
				if covers(path) {
					r.paths.setChange(path, nil)
					r.markForScan(path)
				}
			}
		}); err != nil {
			return err
		}
	}
	if err := r.await(r.ctx, covers, stageRead); err != nil {
		return err
	}
	// A directory that the undo has created again counts as the old one, and not as a new directory.
	return r.loop.Do(r.ctx, func() { r.scanner.laterDirs = slices.DeleteFunc(r.scanner.laterDirs, covers) })
}

func (h rollbackHost) Swap(temp, p string) error {
	if _, err := h.r.applier.swapInOrCopy("undo.remove", temp, p); err != nil {
		return errors.Join(err, h.r.placer.Direct.ToHistoryOf(temp, p))
	}
	return nil
}
