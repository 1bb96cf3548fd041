package locker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/control"
	"resonate/internal/sleep"
	"resonate/locking"
	"resonate/locking/desk"
)

// A command's changes under an undoable lock are undone, unless its runner confirms them after the command succeeds. If
// the runner stays silent, because it was killed or is stopping the command after losing the lock, they are undone
// after a delay, during which the command may still write.

const (
	undoGrace   = 15 * time.Second // a runner that loses its lock gives its command 10 s to exit
	silenceLong = 5 * time.Second  // a runner that stops watching its lock counts as dead after this
	undoStep    = 200 * time.Millisecond
)

// startBatch starts collecting the changes in s as a batch. For an undoable batch, it first copies everything in s,
// renewing the lock meanwhile, and releases the lock if that fails. granted and the result are as in renewing.
func (l *Locker) startBatch(ctx context.Context, q control.LockRequest, held *desk.Lock, s locking.Scope, granted time.Time) (time.Time, error) {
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
		_ = l.free(context.WithoutCancel(ctx), held.ID, []locking.Scope{s}) // otherwise its TTL ends it
		return granted, fmt.Errorf("the command was not started, because a rollback would be impossible: %w", err)
	}
	return granted, nil
}

// renewing calls do, which may take long, and renews the lock meanwhile. granted is when the TTL began, and the result
// is when it last restarted.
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

// Settle implements control.Locker. It keeps or undoes a command's changes.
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

// undoLater undoes the changes of a command whose lock has ended, unless its runner does so first.
func (l *Locker) undoLater(id locking.RequestID, after time.Duration) {
	ctx := context.Background() // it ends with the node
	for end := time.Now().Add(after); time.Now().Before(end); time.Sleep(undoStep) {
		if !l.files.Undoable(ctx, id) {
			return
		}
	}
	if err := l.files.UndoBatch(ctx, id); err != nil {
		l.log.Warn("a command's changes were only partly rolled back", "cause", err)
	}
}

// endInterrupted stops an undoable command that was running when this node stopped. It releases the lock, which makes
// the runner stop the command.
func (l *Locker) endInterrupted(ctx context.Context, id locking.RequestID, s locking.Scope) {
	err := l.free(ctx, id, []locking.Scope{s})
	for end := time.Now().Add(resumePatience); err != nil && !errors.Is(err, control.ErrNotHeld) && time.Now().Before(end) && ctx.Err() == nil; {
		_ = sleep.For(ctx, undoStep)
		err = l.free(ctx, id, []locking.Scope{s})
	}
	l.undoLater(id, undoGrace)
}
