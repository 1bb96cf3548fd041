package locker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/control"
	"resonate/locking"
)

// follow notes how a lock ends. It ends with it, or with the desk, which ends all.
func (l *Locker) follow(id locking.RequestID, o *ownLock) {
	select {
	case <-o.ended.Done:
		why := o.ended.Cause.String()
		if o.ended.By != "" {
			why += " by " + o.ended.By
		}
		l.end(id, o.ended.Cause == locking.Released, fmt.Errorf("%s: %w", why, control.ErrNotHeld))
	case <-l.desk.Done():
		l.end(id, false, fmt.Errorf("%s: %w", locking.Closed, control.ErrNotHeld))
		return
	case <-o.done:
	}
	switch {
	case l.files == nil || l.desk.Ends(): // a command goes on under it when the node is started anew
	case o.lock.Undo:
		l.undoLater(id, undoGrace)
	default:
		l.files.DropBatch(id)
	}
}

// end notes that a lock is over.
func (l *Locker) end(id locking.RequestID, freed bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.own[id]
	if o == nil {
		return
	}
	select {
	case <-o.done:
		return
	default:
	}
	o.err, o.freed = err, freed
	close(o.done)
	l.over = append(l.over, id)
	if len(l.over) > maxOver {
		delete(l.own, l.over[0])
		l.over = l.over[1:]
	}
}

// Watch returns when a lock is over: see control.Locker.
func (l *Locker) Watch(ctx context.Context, id string) error {
	key, o, err := l.find(id)
	switch {
	case o != nil && err == nil:
		select {
		case <-o.done:
			return o.err
		case <-ctx.Done():
			if o.lock.Undo {
				go l.unwatched(key, o) // ends soon
			}
			return context.Cause(ctx)
		}
	case errors.Is(err, control.ErrNotFound):
		return l.watchForeign(ctx, key, err)
	}
	return err
}

// unwatched has a lock end under which a command may have to be undone, where its runner, which has watched it until
// now, is not heard of any more.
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
			l.log.Debug("the lock of a runner that was killed ends by itself", "cause", err)
		}
	}
}
