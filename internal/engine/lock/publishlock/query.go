package publishlock

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
)

// This file answers the replica's questions about the pending requests of request.go.

// Len returns the number of pending lock requests.
func (pm *Manager) Len() int { return len(pm.requests) }

// AnyReady reports whether a lock that was requested can be used now.
func (pm *Manager) AnyReady() bool { return slices.ContainsFunc(pm.requests, (*lockRequest).ready) }

// LastState returns whether changes needed locks, and whether locks were available, at the last call of State.
func (pm *Manager) LastState() reconcile.Locks { return pm.lastState }

// LastAsked returns when a lock was last requested.
func (pm *Manager) LastAsked() time.Time { return pm.asked }

// Awaited returns what the change of a path waits for, or zero. A change in a scope that was granted for other changes
// waits with them for the newest versions.
func (pm *Manager) Awaited(path string) reconcile.Reason {
	for _, p := range pm.requests {
		switch {
		case p.ready():
		case p.grant == nil && p.covers(path):
			return reconcile.ForLock
		case p.covers(path), p.granted(onePath(path)):
			return reconcile.ForNewest
		}
	}
	return 0
}

// Pending reports whether a lock was requested for the change of a path, and cannot be used yet.
func (pm *Manager) Pending(path string) bool {
	return slices.ContainsFunc(pm.requests, func(p *lockRequest) bool { return !p.ready() && p.covers(path) })
}

// MovePending reports whether a lock was requested for a rename that involves path, and cannot be used yet.
func (pm *Manager) MovePending(path string) bool {
	return slices.ContainsFunc(pm.requests, func(p *lockRequest) bool { return (p.moves() || p.manyMoves) && !p.ready() && p.covers(path) })
}

// AwaitsNewest reports whether the lock of a path is granted, and the peers' versions are not here yet.
func (pm *Manager) AwaitsNewest(path string) bool {
	return slices.ContainsFunc(pm.requests, func(p *lockRequest) bool {
		return p.grant != nil && !p.ready() && (p.covers(path) || p.granted(onePath(path)))
	})
}

// AwaitsNewestIn reports whether a lock that overlaps s is granted, and the peers' versions are not here yet.
func (pm *Manager) AwaitsNewestIn(s locking.Scope) bool {
	return slices.ContainsFunc(pm.requests, func(p *lockRequest) bool { return p.grant != nil && !p.ready() && p.granted(s) })
}

// AwaitsHolder reports whether the change of a path waits for the end of a user's or a program's lock.
func (pm *Manager) AwaitsHolder(path string) bool {
	return slices.ContainsFunc(pm.requests, func(p *lockRequest) bool {
		return p.covers(path) && (p.parked || p.grant == nil && p.blocker != nil && p.blocker.Firm())
	})
}

// Holder returns the other node that has the lock for which the change of a path waits. It is zero if none is known.
func (pm *Manager) Holder(path string) (holder merkle.NodeID) {
	for _, p := range pm.requests {
		if b := p.blocker; b != nil && b.Held && p.grant == nil && b.Session.Node != locking.NodeID(pm.o.Self) && p.covers(path) {
			return merkle.NodeID(b.Session.Node)
		}
	}
	return holder
}

// Queued reports whether the request for a path has been waiting for some time behind another request.
func (pm *Manager) Queued(path string, now time.Time) bool {
	return slices.ContainsFunc(pm.requests, func(p *lockRequest) bool { return p.covers(path) && p.blocked(now) && !p.blocker.Held })
}

// Use returns the token under which the change of path may be published in the scope s. ok is false if this node lacks
// the lock. If used is true, the lock is a delegation, and the caller must pass s to EndUses.
func (pm *Manager) Use(s locking.Scope, path string) (token merkle.Token, used, ok bool) {
	for _, p := range pm.requests {
		switch {
		case p.ready() && p.covers(path) && p.loan != nil:
			return merkle.Token(p.grant.Token), false, slices.Contains(p.scopes, s) && p.loan.valid()
		case p.ready() && p.covers(path):
			return merkle.Token(p.grant.Token), false, pm.Locks.Check(s, p.grant.Token)
		case p.grant != nil && !p.ready() && p.granted(s):
			return token, false, false // the newest version of it may not be here yet
		}
	}
	t, ok := pm.Locks.Use(s)
	return merkle.Token(t), ok, ok
}

// AddGranted adds a request without paths, which is granted and waits for b. It is for tests.
func (pm *Manager) AddGranted(g *locking.Grant, b *barriers.Barrier) {
	pm.requests = append(pm.requests, &lockRequest{grant: g, barrier: b})
}
