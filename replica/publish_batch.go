package replica

import (
	"context"
	"time"

	"resonate/locking"
	"resonate/reconcile"
)

// While a command runs under a lock, the changes in its scope gather. They are published as one operation when the
// command ends, so no peer sees half of a successful installation (receive_batch.go). A restarted daemon goes on gathering,
// because the command still runs.

// HoldBatch has changes in a scope gather from now on, for the lock id.
func (r *Replica) HoldBatch(id locking.RequestID, s locking.Scope) {
	r.loop.Post(func() { r.batches.Add(id, s) })
}

// Batches returns for which locks changes gather.
func (r *Replica) Batches(ctx context.Context) (held map[locking.RequestID]locking.Scope, err error) {
	err = r.loop.Do(ctx, func() { held = r.batches.All() })
	return held, err
}

// EndBatch has all changes made so far under the lock id published as one. It returns when they are found and read.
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
				c.together, c.judged = true, true // what a command did under a lock was asked for: it is no burst
			}
		}
		r.batches.Drop(id)
	})
	return err
}

// Reading is at least so fast.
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

// readsIn tells whether a file in s is being read, or is about to be. A resting file does not count: another program
// keeps writing to it.
func (r *Replica) readsIn(s locking.Scope) bool {
	now := time.Now()
	covers := func(path string) bool { return s.Covers(onePath(path)) }
	return r.paths.any(beingRead, func(path string) bool { return !r.at(path).hashing.until.After(now) && r.at(path).coveredBy(covers) })
}

// DropBatch has changes gather no more.
func (r *Replica) DropBatch(id locking.RequestID) {
	r.loop.Post(func() { r.batches.Drop(id) })
}

// publishBatch publishes changes that are to go in as one elsewhere, too.
func (r *Replica) publishBatch(out []*change, by reconcile.Author) {
	queued := make(map[*peer][]string)
	paths := make([]string, len(out))
	for i, c := range out {
		paths[i] = c.path
	}
	for _, p := range r.peers {
		queued[p] = p.Unqueue(paths)
	}
	r.sessions.AnnounceBatch(by, len(out), func() {
		for p, paths := range queued {
			for _, path := range paths {
				p.Announce(path, false)
			}
		}
		for _, c := range out {
			r.publish(c, by, false)
		}
	})
}
