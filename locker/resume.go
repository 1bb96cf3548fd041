package locker

import (
	"context"
	"time"

	"resonate/control"
	"resonate/locking"
)

// resumePatience is how long it is waited for somebody who knows of a lock from before this node was started: a command
// under it has been ended by then.
const resumePatience = 30 * time.Second

// ResumeBatches takes up the locks under which commands were running when this node ended, for as long as ctx lasts:
// they may run still, and what they change is to go out as one.
func (l *Locker) ResumeBatches(ctx context.Context) error {
	held, _ := l.files.Batches(ctx) // else the node ends
	for id, s := range held {
		if l.files.Undoable(ctx, id) {
			go l.endInterrupted(ctx, id, s)
			continue
		}
		go func() { // ends with the node, at the latest
			if !l.resumeBatch(ctx, id, s) && ctx.Err() == nil {
				l.files.DropBatch(id)
			}
		}()
	}
	<-ctx.Done()
	return nil
}

// resumeBatch returns false where a lock is over, or nobody knows.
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
	if l.desk.Renew(ctx, id, c.TTL) != nil { // it is not known how much of its time is left
		return false
	}
	since, owner := unstamped(c.Owner)
	l.keep(control.LockRequest{Resource: resourceOf(s), TTL: c.TTL, Batch: true, Owner: owner, Why: c.Why}, held, since, begun)
	return true
}
