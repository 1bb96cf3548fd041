package userlocks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/internal/control"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/pkg/timers"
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
func (l *Locker) startBatch(ctx context.Context, q control.LockRequest, held *lockservice.Lock, s locking.Scope, granted time.Time) (time.Time, error) {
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
func (l *Locker) renewing(ctx context.Context, held *lockservice.Lock, ttl time.Duration, granted time.Time, do func() error) (time.Time, error) {
	done := make(chan error, 1)
	go func() { done <- do() }()
	for {
		select {
		case err := <-done:
			return granted, err
		case <-time.After(ttl / 3):
			if begun := time.Now(); l.lockService.Renew(ctx, held.ID, ttl) == nil {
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
	l.undo(ctx, id)
}

func (l *Locker) undo(ctx context.Context, id locking.RequestID) {
	if err := l.files.UndoBatch(ctx, id); err != nil {
		l.log.Warn("a command's changes were only partly rolled back", "cause", err)
	}
}

// endInterrupted stops an undoable command that was running when this node stopped. It releases the lock, which makes
// the runner stop the command.
func (l *Locker) endInterrupted(ctx context.Context, id locking.RequestID, s locking.Scope) {
	err := l.free(ctx, id, []locking.Scope{s})
	for end := time.Now().Add(resumeTimeout); err != nil && !errors.Is(err, control.ErrNotHeld) && time.Now().Before(end) && ctx.Err() == nil; {
		_ = timers.Sleep(ctx, undoStep)
		err = l.free(ctx, id, []locking.Scope{s})
	}
	l.undoLater(id, undoGrace)
}

// resumeTimeout is how long to wait for a leader that knows about a lock from before a restart. After that, the
// command under the lock has been stopped.
const resumeTimeout = 30 * time.Second

// ResumeBatches resumes the locks under which commands were running when this node stopped, and runs until ctx ends.
// The commands may still be running, and their changes must be published as one batch. Other locks of that time
// follow renames again.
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
	l.documents.resume(ctx)
	<-ctx.Done()
	return nil
}

// resumeBatch resumes one lock. It returns false if the lock has ended, or its state cannot be determined.
func (l *Locker) resumeBatch(ctx context.Context, id locking.RequestID, s locking.Scope) bool {
	c, _, err := l.lockService.Claim(ctx, id)
	for end := time.Now().Add(resumeTimeout); err != nil && time.Now().Before(end) && ctx.Err() == nil; {
		c, _, err = l.lockService.Claim(ctx, id)
	}
	if err != nil || c == nil || !c.Held || c.Session.Node != l.self {
		return false
	}
	held, err := l.lockService.Lock(ctx, &locking.Acquire{Request: id, Scopes: []locking.Scope{s}, TTL: c.TTL, Free: true, Why: c.Why, Owner: c.Owner})
	if err != nil {
		return false
	}
	begun := time.Now()
	if l.lockService.Renew(ctx, id, c.TTL) != nil { // its remaining TTL is unknown
		return false
	}
	since, owner := locking.UnstampOwner(c.Owner)
	l.keep(control.LockRequest{Resource: resourceOf(s), TTL: c.TTL, Batch: true, Owner: owner, Why: c.Why}, held, since, begun)
	return true
}
