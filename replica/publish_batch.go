package replica

import (
	"context"
	"time"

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
	err := r.watcher.Flush(ctx)
	if err == nil {
		err = r.loop.Await(ctx, func() bool { return !r.readsIn(s) })
	}
	r.loop.Post(func() {
		for path, c := range r.paths.changes() {
			if s.Covers(onePath(path)) {
				c.ofCommand, c.judged = true, true // a command's changes under a lock are intended, so no burst
			}
		}
		r.batches.Drop(id)
	})
	return err
}

// The slowest reading that AwaitRead allows for.
const (
	slowestByte = 100 * time.Nanosecond // 10 MB/s
	slowestFile = 20 * time.Millisecond
	leastToRead = 5 * time.Second // however little there is
)

// AwaitRead returns when all changes made in s so far are read, which takes long for large files. It fails if that
// takes longer than reading can: then a program keeps changing them.
func (r *Replica) AwaitRead(ctx context.Context, s locking.Scope) error {
	// The first scan finds what was changed while no daemon ran. No rewrite is published before it ends.
	if err := r.loop.Await(ctx, func() bool { return r.scanned }); err != nil {
		return err
	}
	if err := r.watcher.Flush(ctx); err != nil {
		return err
	}
	// If events were lost, only the scan that follows finds the changes.
	if err := r.loop.Await(ctx, func() bool { return !r.evidence.EventsMissing(r.scans > 0) }); err != nil {
		return err
	}
	most := leastToRead
	if err := r.loop.Do(ctx, func() {
		for path, h := range r.paths.hashings() {
			for _, f := range append(h.unread(), statResult{path, h.info}) {
				if s.Covers(onePath(f.path)) {
					most += slowestFile + time.Duration(f.info.Size)*slowestByte
				}
			}
		}
	}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	return r.loop.Await(ctx, func() bool { return !r.readsIn(s) })
}

// readsIn reports whether a file in s is being read, or about to be. A file that keeps changing does not count.
func (r *Replica) readsIn(s locking.Scope) bool {
	now := time.Now()
	covers := func(path string) bool { return s.Covers(onePath(path)) }
	return r.paths.any(beingRead, func(path string) bool { return !r.at(path).hashing.until.After(now) && r.at(path).coveredBy(covers) })
}

// DropBatch stops collecting changes for the lock id.
func (r *Replica) DropBatch(id locking.RequestID) {
	r.loop.Post(func() { r.batches.Drop(id) })
}

// publishBatch publishes changes that peers must apply together.
func (r *Replica) publishBatch(out []*change, op operation) {
	queued := make(map[*peer][]string)
	paths := make([]string, len(out))
	for i, c := range out {
		paths[i] = c.path
	}
	for _, p := range r.peers {
		queued[p] = p.Unqueue(paths)
	}
	r.sessions.AnnounceBatch(op.by, len(out), nil, func() {
		for p, paths := range queued {
			for _, path := range paths {
				p.Announce(path, false)
			}
		}
		for _, c := range out {
			r.publish(c, op)
		}
	})
}
