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

// Unlock lets go of a lock: see control.Locker.
func (l *Locker) Unlock(ctx context.Context, id string) error {
	done := make(chan error, 1)
	go func() { done <- l.unlock(context.WithoutCancel(ctx), id) }() // ends with the node, at the latest
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (l *Locker) unlock(ctx context.Context, id string) error {
	key, o, err := l.find(id)
	if l.files != nil && (o == nil || o.lock.Undo) { // of a lock of an earlier run, only the files know
		if undoErr := l.files.UndoBatch(ctx, key); undoErr != nil { // nothing, if it was said that it stays
			l.log.Warn("what a command did is not undone in all", "cause", undoErr)
		}
	}
	switch {
	case o != nil && err != nil && o.freed:
		return l.gone(ctx, key)
	case errors.Is(err, control.ErrNotFound):
		return l.unlockForeign(ctx, key, err)
	case err != nil:
		return err
	}
	scope := scopeOf(o.lock.Resource)
	late := l.awaitRead(ctx, scope)
	l.letOut(ctx, key, scope)
	err = l.free(ctx, key, []locking.Scope{scope})
	l.end(key, !errors.Is(err, control.ErrNotHeld), fmt.Errorf("%s: %w", locking.Released, control.ErrNotHeld))
	return cmp.Or(err, late)
}

// free has the table end a claim. ErrNotHeld: it was over before.
func (l *Locker) free(ctx context.Context, key locking.RequestID, scopes []locking.Scope) error {
	switch fate, err := l.desk.Free(ctx, key, scopes); {
	case errors.Is(err, desk.ErrEnded):
		return fmt.Errorf("%w: %w", control.ErrNoLocks, err)
	case err != nil:
		return control.ErrNoMajority
	case fate == locking.Over:
		return fmt.Errorf("%v: %w", fate, control.ErrNotHeld)
	}
	return nil
}

// gone waits until the table has no claim of that request any more. ErrNotHeld: it was over before it could be let go.
func (l *Locker) gone(ctx context.Context, key locking.RequestID) error {
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		switch c, fate, err := l.desk.Claim(ctx, key); {
		case err != nil:
			return control.ErrNoMajority
		case c == nil && fate == locking.Over:
			return fmt.Errorf("%v: %w", fate, control.ErrNotHeld)
		case c == nil:
			return nil
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", control.ErrTimeout, context.Cause(ctx))
		}
	}
}

// Force ends all locks that overlap r: see control.Locker.
func (l *Locker) Force(ctx context.Context, r control.Resource, why string) ([]control.Lock, error) {
	scope := scopeOf(r)
	claims, err := l.desk.Claims(ctx, scope)
	if err != nil {
		return nil, control.ErrNoMajority
	}
	var out []control.Lock
	for _, c := range claims {
		if c.Delegation || !c.Held {
			continue
		}
		if err := l.desk.Force(c, cut(l.host+": "+why)); err != nil {
			return out, err
		}
		out = append(out, l.lockOf(c))
		if err := l.gone(ctx, c.Request); err != nil && !errors.Is(err, control.ErrNotHeld) { // by force, it is over
			return out, err
		}
		if c.Session.Node != l.self {
			l.note(&c, why)
		}
	}
	return out, nil
}
