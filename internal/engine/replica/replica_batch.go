package replica

import (
	"context"

	"resonate/locking"
)

// While a command runs under a lock (resonate lock -- CMD), the changes in its scope are collected. They are published
// as one batch when it exits, so no peer sees half of them (receive_batch.go). The collecting continues after a restart
// of the daemon, because the command may still be running.

// HoldBatch keeps the changes in s from being published while a command runs under the lock id. EndBatch then lets them
// go out together.
func (r *Replica) HoldBatch(id locking.RequestID, s locking.Scope) {
	r.loop.Post(func() { r.batches.Add(id, s) })
}

// Batches returns the locks of the running commands whose changes are kept from being published, with their scopes.
func (r *Replica) Batches(ctx context.Context) (held map[locking.RequestID]locking.Scope, err error) {
	err = r.loop.Do(ctx, func() { held = r.batches.All() })
	return held, err
}

// EndBatch is called when the command under the lock id has exited, and lets its changes be published as one batch. It
// returns when they are all found and read. Call AwaitPublished to wait until they are published.
func (r *Replica) EndBatch(ctx context.Context, id locking.RequestID) error {
	var s locking.Scope
	var held bool
	if err := r.loop.Do(ctx, func() { s, held = r.batches.All()[id] }); err != nil || !held {
		return err
	}
	covers := inScopes(s)
	err := r.await(ctx, covers, stageRead)
	r.loop.Post(func() {
		for path, c := range r.paths.changes() {
			if covers(path) {
				c.ofCommand, c.burstChecked = true, true // a command's changes under a lock are intended, so no burst
			}
		}
		r.batches.Drop(id)
	})
	return err
}

// DropBatch stops keeping back the changes of the command under the lock id. Unlike EndBatch, it makes no batch of
// them.
func (r *Replica) DropBatch(id locking.RequestID) {
	r.loop.Post(func() { r.batches.Drop(id) })
}
