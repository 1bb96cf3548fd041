package userlocks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/internal/control"
	"resonate/locking"
	"resonate/locking/lockservice"
)

// follow waits for a lock to end, and records how. It also returns when the lock service stops, which ends all locks.
func (l *Locker) follow(id locking.RequestID, o *ownLock) {
	select {
	case <-o.ended.Done:
		l.lost(id, o.ended)
	case <-l.lockService.Done():
		l.end(id, false, fmt.Errorf("%s: %w", locking.Closed, control.ErrNotHeld))
		return
	case <-o.done:
	}
	switch {
	case l.files == nil || l.lockService.Ends(): // its command continues after the node restarts
	case o.lock.Undo:
		l.undoLater(id, undoGrace)
	default:
		l.files.DropBatch(id)
	}
}

// lost records that a claim of a lock has ended other than by Unlock, and releases its other claims.
func (l *Locker) lost(id locking.RequestID, ended *lockservice.Ended) {
	why := ended.Cause.String()
	if ended.By != "" {
		why += " by " + ended.By
	}
	l.end(id, ended.Cause == locking.Released, fmt.Errorf("%s: %w", why, control.ErrNotHeld))
	if !l.lockService.Ends() { // else a free lock outlives this daemon
		l.documents.abandon(id)
	}
}

// end records that a lock has ended.
func (l *Locker) end(id locking.RequestID, freed bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.own[id]
	if o == nil || o.err != nil {
		return
	}
	o.err, o.freed = err, freed
	close(o.done)
	l.over = append(l.over, id)
	if len(l.over) > maxOver {
		delete(l.own, l.over[0])
		l.over = l.over[1:]
	}
}

// Watch implements control.Locker. It returns when the lock ends.
func (l *Locker) Watch(ctx context.Context, id string) error {
	key, o, err := l.find(id)
	switch {
	case o != nil && err == nil:
		select {
		case <-o.done:
			return o.err
		case <-ctx.Done():
			if o.lock.Undo {
				go l.unwatched(key, o) // returns after silenceLong
			}
			return context.Cause(ctx)
		}
	case errors.Is(err, control.ErrNotFound):
		return l.watchForeign(ctx, key, err)
	}
	return err
}

// unwatched releases an undoable lock if its runner, which has just stopped watching it, stays silent.
func (l *Locker) unwatched(id locking.RequestID, o *ownLock) {
	l.mu.Lock()
	heard := o.heard
	l.mu.Unlock()
	select {
	case <-o.done:
		return
	case <-time.After(silenceLong):
	}
	l.mu.Lock()
	dead := o.heard == heard
	l.mu.Unlock()
	if dead {
		if err := l.unlock(context.Background(), o.lock.ID); err != nil {
			l.log.Debug("cannot release the lock of a killed command: it will expire", "cause", err)
		}
	}
}
