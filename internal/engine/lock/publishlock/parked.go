package publishlock

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/state/problems"
	"resonate/locking"
)

// This file handles local changes that another node's explicit lock blocks. The replica undoes edits and deletions
// under the lock (Host.Refuse). A new path waits until the lock ends, and its request is parked: it stays queued in the
// lock service, and does not delay other requests.
//
// An edit is parked too while no peer can supply the version that would undo it. Its request is then called stranded,
// and the edit is refused again when a peer returns.

// remedy is what a user can do about somebody else's lock.
const remedy = "wait, or ask its holder; resonate locks shows details, and resonate unlock -force breaks the lock"

// RemedyFor returns what a user can do about b, another node's lock that blocks a change.
func RemedyFor(b *locking.Claim) string {
	if b.OfProgram() {
		return "wait, or ask its user to close the file; resonate locks shows details"
	}
	return remedy
}

// LockedBy describes who holds which lock.
func LockedBy(b *locking.Claim) string {
	text := fmt.Sprintf("%s holds a lock on %s", b.Host, b.Scopes[0])
	if _, owner := locking.UnstampOwner(b.Owner); b.OfProgram() {
		text = owner + " on " + text
	}
	if b.Why != "" {
		text += " (" + b.Why + ")"
	}
	return text
}

// refusesUnder handles a request that is blocked by the lock of a user or a program on another node. It has the blocked
// changes undone, or lets them wait for the end of that lock, and requests the other paths again. It returns true if p
// needs no further step now, because it was replaced, or waits for that lock while locks are available.
func (pm *Manager) refusesUnder(p *lockRequest, now time.Time) bool {
	b := p.blocker
	if p.parked && pm.needsNoLock(p) { // its paths ask again, and Refuse waives the lock or sets the file aside
		pm.cancel(p)
		return true
	}
	if b == nil || p.parked || p.moves() || !b.Firm() || len(b.Scopes) == 0 || b.Session.Node == locking.NodeID(pm.o.Self) {
		return p.parked && pm.Locks.Guaranteed()
	}
	fresh, touched, undecided := p.lockedBy(b), false, false
	if b.Explicit() {
		fresh, touched, undecided = pm.o.Host.Refuse(p.paths, b)
	}
	if undecided && !touched {
		return false
	}
	if !touched && len(fresh) == 0 { // the lock blocks only a part of the scopes that no change needs
		return pm.narrow(p, now)
	}
	beyond := func(s locking.Scope) bool { return !b.Scopes[0].Covers(s) }
	if len(fresh) == len(p.paths) && !slices.ContainsFunc(p.scopes, beyond) && pm.parkedFor(b) == nil {
		pm.park(p, b)
		return true
	}
	pm.cancel(p)
	if len(fresh) > 0 {
		pm.askParked(fresh, b, now)
	}
	if b.OfProgram() {
		pm.askOthers(p, fresh, now)
	}
	return true
}

// needsNoLock reports whether a peer has announced a version that settles one of the changes for which p waits behind
// another node's lock: one with the same content, or another file with the same new name.
func (pm *Manager) needsNoLock(p *lockRequest) bool {
	for path := range p.paths {
		if pm.o.Host.EqualsAnnounced(path) || p.program == nil && pm.o.Host.BlocksAnnounced(path) {
			return true
		}
	}
	return false
}

// maxParked is how many requests of this node may wait for the end of one lock of another node. The lock service limits
// each node's requests, so too many waiting ones would block all others.
const maxParked = 4

// parkedFor returns the request that new paths join to wait for the end of b. It returns nil while fewer than maxParked
// requests wait: then the paths get a request of their own.
func (pm *Manager) parkedFor(b *locking.Claim) (last *lockRequest) {
	n := 0
	for _, p := range pm.requests {
		if p.parked && p.grant == nil && p.blocker != nil && p.blocker.Request == b.Request {
			last = p
			n++
		}
	}
	if n < maxParked {
		return nil
	}
	return last
}

// IsParked reports whether the change of a path waits for the end of another node's lock. The status shows that.
func (pm *Manager) IsParked(path string) bool {
	return slices.ContainsFunc(pm.requests, func(p *lockRequest) bool { return p.parked && p.covers(path) })
}

// askParked requests the locks of the paths in fresh, and lets the request wait for the end of b, another node's lock.
// A queued request blocks later ones, so if the paths are too many, it names the scope of b rather than a wider tree.
// Beyond maxParked requests, the paths join an existing one, and request their own locks when that is granted.
func (pm *Manager) askParked(fresh []string, b *locking.Claim, now time.Time) {
	if p := pm.parkedFor(b); p != nil {
		for _, path := range fresh {
			p.paths[path], p.traced = true, false
			pm.reportParked(path, b)
		}
		p.stranded = p.stranded || !pm.o.Host.HasSource(b)
		return
	}
	p := requestFor(fresh)
	if TooMany(p.scopes) {
		p.scopes = []locking.Scope{b.Scopes[0]}
	}
	pm.park(p, b)
	pm.ask(p, now)
}

// narrow replaces a request for a whole tree by requests for just its paths. It returns false if p is already that
// narrow.
func (pm *Manager) narrow(p *lockRequest, now time.Time) bool {
	if len(p.scopes) == len(p.paths) {
		return false
	}
	pm.cancel(p)
	pm.narrowUntil = now.Add(narrowTime)
	scopes := requestFor(slices.Collect(maps.Keys(p.paths))).scopes
	for _, some := range locking.SplitScopes(scopes) {
		part := &lockRequest{scopes: some, paths: make(map[string]bool, len(some))}
		for _, s := range some {
			part.paths[s.Path] = true
		}
		pm.ask(part, now)
	}
	return true
}

// park makes p wait for the end of a lock, and shows that in the status.
func (pm *Manager) park(p *lockRequest, b *locking.Claim) {
	p.parked, p.blocker, p.stranded = true, b, !pm.o.Host.HasSource(b)
	if b.OfProgram() {
		p.program = b
	}
	for path := range p.paths {
		pm.reportParked(path, b)
	}
}

// Owner identifies the problems that report changes which wait for another node's lock.
const Owner problems.Owner = "lock"

func (pm *Manager) reportParked(path string, b *locking.Claim) {
	pm.o.Problems.Report(Owner, path, "not sent to any peer yet: "+LockedBy(b), RemedyFor(b))
}
