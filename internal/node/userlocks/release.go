package userlocks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
	"resonate/pkg/timers"
)

// Unlock implements control.Locker. It releases a lock.
func (l *Locker) Unlock(ctx context.Context, id string) error {
	return detached(ctx, func(ctx context.Context) error { return l.unlock(ctx, id) }) // ends with the node at the latest
}

func (l *Locker) unlock(ctx context.Context, id string) error {
	key, o, err := l.find(id)
	if l.files != nil && (o == nil || o.lock.Undo) { // only the replica knows locks of an earlier run
		l.undo(ctx, key) // a no-op if Settle kept the changes
	}
	switch {
	case o != nil && err != nil && o.freed:
		return l.awaitGone(ctx, key)
	case errors.Is(err, control.ErrNotFound):
		return l.unlockForeign(ctx, key, err)
	case err != nil:
		return err
	}
	late, err := l.release(ctx, key, claim{id: key, scope: scopeOf(o.lock.Resource)})
	if errors.Is(err, replica.ErrReliedOn) {
		return err
	}
	l.end(key, !errors.Is(err, control.ErrNotHeld), fmt.Errorf("%s: %w", locking.Released, control.ErrNotHeld))
	return cmp.Or(err, late)
}

// release publishes the changes made under a lock of this node, and then ends its claims: those that it has after
// renames, or else c. late says that not all changes were read in time. The lock stays if err wraps
// replica.ErrReliedOn.
func (l *Locker) release(ctx context.Context, key locking.RequestID, c claim) (late, err error) {
	var done []locking.Scope
	for next := []locking.Scope{c.scope}; len(next) > 0; { // the wait may find a rename
		late = cmp.Or(late, l.awaitRead(ctx, next[0]))
		l.publish(ctx, key, next[0])
		done = append(done, next[0])
		next = slices.DeleteFunc(l.documents.scopes(key), func(s locking.Scope) bool { return slices.Contains(done, s) })
	}
	for _, s := range done {
		if l.files == nil || s.Kind == locking.Name {
			continue
		}
		ended, err := l.files.EndCheckOut(ctx, s)
		defer ended()
		if errors.Is(err, replica.ErrReliedOn) { // else the replica has stopped, or no program has such a lock
			cause := control.ErrNoMajority
			if l.lockService.Guaranteed() {
				cause = control.ErrTimeout
			}
			return late, fmt.Errorf("%w: %w; close that program, or unlock again once the voters answer", cause, err)
		}
	}
	claims := l.documents.remove(key)
	if len(claims) == 0 {
		claims = []claim{c}
	}
	for _, c := range claims {
		err = cmp.Or(err, l.free(ctx, c.id, []locking.Scope{c.scope}))
	}
	return late, err
}

// free ends a claim in the table. The error wraps ErrNotHeld if it had already ended.
func (l *Locker) free(ctx context.Context, key locking.RequestID, scopes []locking.Scope) error {
	switch fate, err := l.lockService.Free(ctx, key, scopes); {
	case errors.Is(err, lockservice.ErrEnded):
		return fmt.Errorf("%w: %w", control.ErrNoLocks, err)
	case err != nil:
		return control.ErrNoMajority
	case fate == locking.Over:
		return fmt.Errorf("%v: %w", fate, control.ErrNotHeld)
	}
	return nil
}

// awaitGone waits until the table has no claim for the request. The error wraps ErrNotHeld if the claim ended other
// than by a release.
func (l *Locker) awaitGone(ctx context.Context, key locking.RequestID) error {
	var pause timers.Backoff
	for {
		switch c, fate, err := l.lockService.Claim(ctx, key); {
		case err != nil:
			return control.ErrNoMajority
		case c == nil && fate == locking.Over:
			return fmt.Errorf("%v: %w", fate, control.ErrNotHeld)
		case c == nil:
			return nil
		}
		if err := timers.Sleep(ctx, pause.Next(time.Millisecond, 100*time.Millisecond)); err != nil {
			return fmt.Errorf("%w: %w", control.ErrTimeout, err)
		}
	}
}

// Force implements control.Locker. It forcibly releases all locks that overlap r.
func (l *Locker) Force(ctx context.Context, r control.Resource, why string) ([]control.Lock, error) {
	scope := scopeOf(r)
	claims, err := l.lockService.Claims(ctx, scope)
	if err != nil {
		return nil, control.ErrNoMajority
	}
	var out []control.Lock
	for _, c := range claims {
		if !c.Explicit() || !c.Held {
			continue
		}
		if err := l.lockService.Force(c, locking.CutText(l.host()+forcerTag(merkle.NodeID(l.self))+why)); err != nil {
			return out, err
		}
		out = append(out, l.lockOf(c))
		// ErrNotHeld is the expected result of a forced release.
		if err := l.awaitGone(ctx, c.Request); err != nil && !errors.Is(err, control.ErrNotHeld) {
			return out, err
		}
		if c.Session.Node != l.self {
			l.note(&c, why)
		}
	}
	return out, nil
}
