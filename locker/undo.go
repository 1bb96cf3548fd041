package locker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/control"
	"resonate/locking"
	"resonate/locking/desk"
)

// What a command did under its lock is undone unless its runner says, when it has ended well, that it stays. Where
// nobody says anything any more, as the runner was killed, or the lock was lost and the command is being ended for
// that, it is undone a while later: the command may write until then.

const (
	undoGrace   = 15 * time.Second // a runner that learns that its lock is lost gives its command 10 s to end
	silenceLong = 5 * time.Second  // and a runner that watched its lock is taken to be dead
	undoStep    = 200 * time.Millisecond
)

// gather has what is changed in s gather from now on. Where it may have to be undone, all there is copied first: for
// that the lock, whose TTL counts from granted on, is renewed, and let go where it cannot be done.
func (l *Locker) gather(ctx context.Context, q control.LockRequest, held *desk.Lock, s locking.Scope, granted time.Time) (time.Time, error) {
	switch {
	case !q.Batch:
		return granted, nil
	case l.files == nil && q.Undo:
		return granted, errors.Join(fmt.Errorf("this node has no files: %w", control.ErrBadArgument), l.free(ctx, held.ID, []locking.Scope{s}))
	case l.files == nil:
		return granted, nil
	case !q.Undo:
		l.files.HoldBatch(held.ID, s)
		return granted, nil
	}
	granted, err := l.renewing(ctx, held, q.TTL, granted, func() error { return l.files.HoldUndoable(ctx, held.ID, s) })
	if err != nil {
		_ = l.free(context.WithoutCancel(ctx), held.ID, []locking.Scope{s}) // else it is over with its TTL
		return granted, fmt.Errorf("nothing was begun, for it could not be undone: %w", err)
	}
	return granted, nil
}

// renewing does something that may take long while a lock is held, whose TTL counts from granted on, and then from what
// is returned.
func (l *Locker) renewing(ctx context.Context, held *desk.Lock, ttl time.Duration, granted time.Time, do func() error) (time.Time, error) {
	done := make(chan error, 1)
	go func() { done <- do() }()
	for {
		select {
		case err := <-done:
			return granted, err
		case <-time.After(ttl / 3):
			if begun := time.Now(); l.desk.Renew(ctx, held.ID, ttl) == nil {
				granted = begun
			}
		}
	}
}

// Settle says whether what a command did stays: see control.Locker.
func (l *Locker) Settle(ctx context.Context, id string, stays bool) error {
	key, _, err := l.find(id)
	switch {
	case l.files == nil:
		return err
	case stays && err == nil:
		return l.files.KeepBatch(ctx, key)
	}
	return cmp.Or(l.files.UndoBatch(ctx, key), err)
}

// undoLater undoes what a command did whose lock is over, if its runner does not have it undone before.
func (l *Locker) undoLater(id locking.RequestID, after time.Duration) {
	ctx := context.Background() // it ends with the node
	for end := time.Now().Add(after); time.Now().Before(end); time.Sleep(undoStep) {
		if !l.files.Undoable(ctx, id) {
			return
		}
	}
	if err := l.files.UndoBatch(ctx, id); err != nil {
		l.log.Warn("what a command did is not undone in all", "cause", err)
	}
}

// endInterrupted has a command end that ran, and could be undone, when this node ended: its lock is let go, which has
// its runner end it.
func (l *Locker) endInterrupted(ctx context.Context, id locking.RequestID, s locking.Scope) {
	err := l.free(ctx, id, []locking.Scope{s})
	for end := time.Now().Add(resumePatience); err != nil && !errors.Is(err, control.ErrNotHeld) && time.Now().Before(end) && ctx.Err() == nil; {
		_ = pauseFor(ctx, undoStep)
		err = l.free(ctx, id, []locking.Scope{s})
	}
	l.undoLater(id, undoGrace)
}
