package replica

import (
	"context"

	"resonate/locking"
)

// While a command runs under a lock, the changes in its scope are collected. They are published as one batch when it
// exits, so no peer sees half of them (receive_batch.go). A restarted daemon keeps collecting: the command still runs.

// HoldBatch starts to collect the changes in s, for the lock id.
func (r *Replica) HoldBatch(id locking.RequestID, s locking.Scope) {
	r.loop.Post(func() { r.batches.Add(id, s) })
}

// Batches returns the locks for which changes are being collected.
func (r *Replica) Batches(ctx context.Context) (held map[locking.RequestID]locking.Scope, err error) {
	err = r.loop.Do(ctx, func() { held = r.batches.All() })
	return held, err
}

// EndBatch publishes the changes made under the lock id as one batch. It returns when they are found and read.
// AwaitPublished returns when they are published.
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

// DropBatch stops collecting changes for the lock id.
func (r *Replica) DropBatch(id locking.RequestID) {
	r.loop.Post(func() { r.batches.Drop(id) })
}
