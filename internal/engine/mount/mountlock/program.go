package mountlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/engine/lock/publishlock"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/session"
	"resonate/locking"
	"resonate/merkle"
)

// This file handles the locks of programs (flock and fcntl). It declares them, which shows them to all nodes, and
// shares them. A program's lock begins as an exclusive use of a delegation, like any hold. That costs no message, and a
// database that reads and then writes needs no second request. If the lock lasts, the mount declares it, or replaces a
// read lock by a shared claim. A read lock that is blocked by another node's shared claim joins that claim.
//
// A shared hold allows no change. To write, its node requests an upgrade, which goes ahead of the requests that wait
// for its shared claim. So does the request to rename a locked file's directory. PathLock.await in hold.go sends the
// requests to join and to upgrade.

// ErrDeadlock is the error of Acquire if this node and another share a lock, and each waits for the other to release
// it.
var ErrDeadlock = fmt.Errorf("%w, and waits for this node", ErrHeld)

// These errors end the wait for a lock, so that another request is sent: for a share in the blocking lock, or at the
// end of the queue.
var (
	errJoin  = errors.New("the lock is shared")
	errAgain = errors.New("the request is withdrawn")
)

const (
	// shareWait is how long Share waits for its shared claim, behind the lock requests that are queued before it.
	shareWait = 2 * time.Second
	// makeWayAfter is how long a request waits for a delegation before it moves to the end of the queue, once. The
	// delegation's holder may be queued behind it for a claim of its own, which would deadlock.
	makeWayAfter = time.Second
)

// Declare shows all nodes that a program has locked the file of h, by a claim on that file alone. It does not wait.
func (h *PathLock) Declare(owner string, since time.Time) {
	if h.grant == nil {
		return
	}
	if owner = locking.StampOwner(since, owner); !h.Shared() && !h.isAwayWithCheckOut() {
		h.declare(owner)
	}
	h.noteDeclared(owner)
}

func (h *PathLock) declare(owner string) {
	for _, s := range h.scopes {
		h.m.Locks.Declare(s, owner)
	}
}

// Shared reports whether programs on other nodes may hold the lock, too. Then h allows no change.
func (h *PathLock) Shared() bool { return h.claim != locking.RequestID{} }

// Share requests a read lock that programs on other nodes can hold too, and returns it as a replacement for h, which
// the caller then ends. It returns nil if h is to stay.
func (h *PathLock) Share(owner string, since time.Time) *PathLock {
	if h.grant == nil || h.Shared() && h.owner == owner || h.isCheckedOut() {
		return nil
	}
	m := h.m
	ctx, cancel := context.WithTimeout(m.Loop.Context(), shareWait)
	defer cancel()
	shared := &PathLock{m: m, o: Options{Guaranteed: true}, path: h.path, scopes: h.scopes, owner: owner}
	err := m.PublishLocks.Await(ctx, publishlock.Request{
		Scopes: h.scopes, Claim: locking.SharedByProgram(h.scopes, locking.StampOwner(since, owner)),
		Keep:  func(id locking.RequestID, g *locking.Grant) { shared.claim, shared.grant = id, g },
		Judge: func(*locking.Claim, bool) error { return nil },
	})
	if err != nil || shared.grant == nil {
		return nil
	}
	if !h.Valid() { // another node may have changed the file in between
		shared.End()
		return nil
	}
	shared.noteDeclared(locking.StampOwner(since, owner))
	return shared
}

var wholeFolder = []locking.Scope{{Kind: locking.Tree}}

// advances reports whether a wait behind the claim b is making progress, so that its timeout restarts. A request for a
// write makes progress when another claim blocks it than before. A request for a program's lock makes progress while b
// is a held delegation, and its holder either has a mount that may still be sending data, or does not answer, so that
// its lease will end. A wait behind a user's or a program's lock never makes progress.
func (h *PathLock) advances(b *locking.Claim) bool {
	if b == nil || b.Firm() {
		return false
	}
	if !h.o.Guaranteed {
		return b.Request != h.blocker
	}
	holder := h.m.Sessions.Peers()[merkle.NodeID(b.Session.Node)]
	return b.Held && !h.o.resolves && (!answers(holder) || holder.WantsNotices())
}

// answers reports whether a peer, which may be nil, is connected and not late with an answer.
func answers(p *session.Peer) bool {
	return p != nil && p.Silence.Left(time.Now()) > session.SilentTime-barriers.ProbeAfter
}

// checkRequest decides whether a lock request that is blocked by the claim b should be replaced. It returns errJoin to
// ask for a share in b instead, errAgain to move to the end of the queue, and nil to keep waiting. c is the requested
// claim, or nil for a delegation.
func (h *PathLock) checkRequest(c *locking.Acquire, b *locking.Claim, waited time.Duration) error {
	switch {
	case b == nil, c != nil:
	case h.joins(b):
		return errJoin
	case b.Held && !b.Firm() && waited >= makeWayAfter && !h.madeWay:
		return errAgain
	}
	return nil
}

// joins reports whether h may share the lock b.
func (h *PathLock) joins(b *locking.Claim) bool {
	return b != nil && b.Held && b.Mode == locking.Shared && h.o.Shared && h.o.Owner != nil
}

// sharesAny reports whether a program of this node has a shared claim in scopes.
func (m *Manager) sharesAny(scopes []locking.Scope) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.programs, func(h *PathLock) bool { return h.Shared() && h.overlaps(scopes) })
}

// locksAny reports whether a program of this node has a lock in scopes.
func (m *Manager) locksAny(scopes []locking.Scope) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.programs, func(h *PathLock) bool { return h.overlaps(scopes) })
}

func (h *PathLock) overlaps(scopes []locking.Scope) bool {
	return slices.ContainsFunc(h.scopes, func(s locking.Scope) bool { return slices.ContainsFunc(scopes, s.Overlaps) })
}
