package mountlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
)

// This file takes locks for commands that change files, such as restore. Without them, a command would report success,
// and the replica would then undo its change because another node has locked the file.
//
// Only a firm claim, which is not released on request, makes a command fail. If locks are unavailable or their holder
// is absent, the command's change is treated like any edit. The exception is another node's check-out that this node
// knows of: it refuses the command even then, because it is meant for exactly that situation.

const (
	// programTimeout is how long a command waits for a program's lock, which may be that of one transaction.
	programTimeout = time.Second
	// commandTimeout is how long a command waits for any answer from the lock service.
	commandTimeout = 6 * time.Second
	// maxCommandPaths is the most locks that a command takes. More paths are only checked, because locking them would
	// keep a wide delegation from the other nodes while the command runs.
	maxCommandPaths = 256
)

// LockForCommand takes the locks of paths, and with below those of their subtrees. They are released when unlock has
// been called and the changes are published. If another node holds one, the error wraps a *control.HeldError.
func (m *Manager) LockForCommand(ctx context.Context, paths []string, below bool) (unlock func(), err error) {
	scopes := scopesOf(paths, below)
	if len(scopes) == 0 || m.Locks == nil {
		return func() {}, nil
	}
	within, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	var h *PathLock
	if len(scopes) > maxCommandPaths || len(locking.SplitScopes(scopes)) > 1 {
		err = m.checkUnlocked(within, scopes)
	} else {
		h, err = m.Acquire(within, scopes, Options{command: true})
	}
	switch {
	case errors.Is(err, control.ErrHeldElsewhere):
		return nil, err
	case err != nil || h == nil || h.grant == nil:
		return func() {}, cmp.Or(context.Cause(ctx), m.checkLastKnown(ctx, scopes, err))
	}
	return func() {
		m.awaitEvents(m.Loop.Context())
		// This fails only if the node is stopping, which releases all its locks.
		_ = m.endWhenPublished(m.Loop.Context(), h)
	}, nil
}

// CheckUnlocked fails if a user or a program on another node has locked path, or with below anything under it. It takes
// no lock.
func (m *Manager) CheckUnlocked(ctx context.Context, path string, below bool) error {
	if m.Locks == nil {
		return nil
	}
	scopes := scopesOf([]string{path}, below)
	if _, mine := m.Locks.Use(scopes[0]); mine {
		m.Locks.EndUse(scopes...)
		return nil
	}
	err := m.checkUnlocked(ctx, scopes)
	if errors.Is(err, control.ErrHeldElsewhere) {
		return err
	}
	return cmp.Or(m.checkLastKnown(context.WithoutCancel(ctx), scopes, err), err)
}

// scopesOf returns the sorted scopes of paths.
func scopesOf(paths []string, below bool) (scopes []locking.Scope) {
	kind := locking.OnePath
	if below {
		kind = locking.Tree
	}
	for _, path := range paths {
		scopes = append(scopes, locking.Scope{Kind: kind, Path: path})
	}
	slices.SortFunc(scopes, locking.Scope.Compare)
	return slices.Compact(scopes)
}

// checkUnlocked fails if another node has a claim on one of scopes that is firm: it is not released on request.
func (m *Manager) checkUnlocked(ctx context.Context, scopes []locking.Scope) error {
	var state reconcile.Locks
	err := m.Loop.Do(ctx, func() { state = m.PublishLocks.State(time.Now()) })
	if err != nil || state == reconcile.NoLocks || state == reconcile.LocksCutOff {
		return err
	}
	claims, err := m.Locks.Claims(ctx, locking.Around(scopes))
	return cmp.Or(m.firstRefusal(claims, scopes), err)
}

// checkLastKnown applies while the lock service does not answer. It fails if the last known list of locks has another
// node's offline lock (resonate lock -offline) on one of scopes. asked is the error of the request to the lock service.
func (m *Manager) checkLastKnown(ctx context.Context, scopes []locking.Scope, asked error) error {
	if asked == nil && m.Locks.Guaranteed() && !m.PublishLocks.LeaderAbsent() {
		return nil
	}
	refused, shared := m.firstRefusal(m.Locks.LastKnown(), scopes), false
	if refused == nil || m.Loop.Do(ctx, func() { shared = m.Host.SharesLocks() }) != nil || !shared {
		return nil
	}
	return fmt.Errorf("%w, as far as this machine knows while locks are unavailable", refused)
}

// firstRefusal returns the error for the first claim on one of scopes that another node does not release on request, or
// nil.
func (m *Manager) firstRefusal(claims []locking.Claim, scopes []locking.Scope) error {
	for _, c := range claims {
		if !c.Firm() || c.Session.Node == locking.NodeID(m.Self) {
			continue
		}
		if err := refusalBy(&c, scopes); err != nil {
			return err
		}
	}
	return nil
}

// checkCommandWait decides whether a command that is blocked by the claim b keeps waiting. It returns errUnlocked to go
// ahead without a lock if the holder is absent, and an error that names the holder if a user or a program keeps the
// lock.
func checkCommandWait(scopes []locking.Scope, b *locking.Claim, absent bool, waited time.Duration) error {
	switch {
	case absent:
		return errUnlocked
	case b == nil:
	case b.Held && b.Explicit(), (b.Firm() || b.Explicit()) && waited >= programTimeout:
		return refusalBy(b, scopes)
	}
	return nil
}

// refusalBy returns the error that names the holder of b, or nil if b overlaps none of scopes.
func refusalBy(b *locking.Claim, scopes []locking.Scope) error {
	for _, locked := range b.Scopes {
		i := slices.IndexFunc(scopes, locked.Overlaps)
		if i < 0 {
			continue
		}
		since, owner := locking.UnstampOwner(b.Owner)
		holder := control.Lock{
			Resource: control.Resource{Path: locked.Path, Below: locked.Kind == locking.Tree}, Mode: b.Mode.String(), State: "held",
			Node: merkle.NodeID(b.Session.Node).String(), Host: b.Host, Owner: owner, Why: b.Why, Since: since, Session: b.Session.Epoch != 0,
		}
		return refusal{&control.HeldError{Resource: control.Resource{Path: scopes[i].Path}, Holders: []control.Lock{holder}}}
	}
	return nil
}

// A refusal wraps a HeldError in a message for the user of a command, who has not asked for a lock.
type refusal struct{ held *control.HeldError }

func (r refusal) Unwrap() error { return r.held }

func (r refusal) Error() string {
	lock := r.held.Holders[0]
	holder := lock.Host
	if lock.Owner != "" {
		holder = lock.Owner + " on " + holder
	}
	if lock.Why != "" {
		holder += " (" + lock.Why + ")"
	}
	return fmt.Sprintf("cannot change %s: it is locked by %s", r.held.Resource.Path, holder)
}
