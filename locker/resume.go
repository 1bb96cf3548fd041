package locker

import (
	"context"
	"time"

	"resonate/control"
	"resonate/locking"
)

// resumePatience is how long to wait for a leader that knows about a lock from before a restart. After that, the
// command under the lock has been stopped.
const resumePatience = 30 * time.Second

// ResumeBatches resumes the locks under which commands were running when this node stopped, and runs until ctx ends.
// The commands may still be running, and their changes must be published as one batch.
func (l *Locker) ResumeBatches(ctx context.Context) error {
	held, _ := l.files.Batches(ctx) // fails only during shutdown
	for id, s := range held {
		if l.files.Undoable(ctx, id) {
			go l.endInterrupted(ctx, id, s)
			continue
		}
		go func() { // ends with the node at the latest
			if !l.resumeBatch(ctx, id, s) && ctx.Err() == nil {
				l.files.DropBatch(id)
			}
		}()
	}
	<-ctx.Done()
	return nil
}

// resumeBatch resumes one lock. It returns false if the lock has ended, or its state cannot be determined.
func (l *Locker) resumeBatch(ctx context.Context, id locking.RequestID, s locking.Scope) bool {
	c, _, err := l.desk.Claim(ctx, id)
	for end := time.Now().Add(resumePatience); err != nil && time.Now().Before(end) && ctx.Err() == nil; {
		c, _, err = l.desk.Claim(ctx, id)
	}
	if err != nil || c == nil || !c.Held || c.Session.Node != l.self {
		return false
	}
	held, err := l.desk.Lock(ctx, &locking.Acquire{Request: id, Scopes: []locking.Scope{s}, TTL: c.TTL, Free: true, Why: c.Why, Owner: c.Owner})
	if err != nil {
		return false
	}
	begun := time.Now()
	if l.desk.Renew(ctx, id, c.TTL) != nil { // its remaining TTL is unknown
		return false
	}
	since, owner := unstamped(c.Owner)
	l.keep(control.LockRequest{Resource: resourceOf(s), TTL: c.TTL, Batch: true, Owner: owner, Why: c.Why}, held, since, begun)
	return true
}
