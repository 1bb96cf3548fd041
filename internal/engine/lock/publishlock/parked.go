package publishlock

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/state/problems"
	"resonate/locking"
)

// A new path under another node's explicit lock waits until that lock ends. Its permit is then parked: it stays in the
// lock table, and does not delay other requests. The replica undoes other changes under the lock (Host.Refuse).
// An edit also waits while no peer can supply the version that would replace it, and is refused again when one can.

// remedy is what a user can do about somebody else's lock.
const remedy = "wait, or ask its holder; resonate locks shows details, and resonate unlock -force breaks the lock"

// RemedyFor returns what a user can do about b.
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

// refusesUnder handles the changes of p that another node's firm claim blocks. It returns true if p needs nothing
// more now: p was replaced, or p is parked and the lock table can report the end of the lock.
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

// needsNoLock reports whether a version has arrived that has the content of one of the changes of p, or its new name.
func (pm *Manager) needsNoLock(p *lockRequest) bool {
	for path := range p.paths {
		if pm.o.Host.EqualsAnnounced(path) || p.program == nil && pm.o.Host.BlocksAnnounced(path) {
			return true
		}
	}
	return false
}

// maxParked is how many requests of this node wait for the end of one lock. The table limits the requests of a node, so
// a node with too many parked ones could ask for nothing else.
const maxParked = 4

// parkedFor returns the request that new paths join to wait for the end of b. It returns nil while fewer than maxParked
// requests wait: then the paths get a request of their own.
func (pm *Manager) parkedFor(b *locking.Claim) (last *lockRequest) {
	n := 0
	for _, p := range pm.permits {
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
	return slices.ContainsFunc(pm.permits, func(p *lockRequest) bool { return p.parked && p.covers(path) })
}

// askParked asks for the locks of new paths under the lock b. The request may wait for long, and blocks others
// meanwhile. So if the paths are too many, it asks for the scope of b, not for the tree around them. Paths that join a
// waiting request ask for their own locks when that one is granted.
func (pm *Manager) askParked(fresh []string, b *locking.Claim, now time.Time) {
	if p := pm.parkedFor(b); p != nil {
		for _, path := range fresh {
			p.paths[path], p.traced = true, false
			pm.reportParked(path, b)
		}
		p.stranded = p.stranded || !pm.o.Host.HasSource(b)
		return
	}
	p := permitFor(fresh)
	if TooMany(p.scopes) {
		p.scopes = []locking.Scope{b.Scopes[0]}
	}
	pm.park(p, b)
	pm.ask(p, now)
}

// narrow asks for just the paths of p, where the tree around them was asked for.
func (pm *Manager) narrow(p *lockRequest, now time.Time) bool {
	if len(p.scopes) == len(p.paths) {
		return false
	}
	pm.cancel(p)
	pm.narrowUntil = now.Add(narrowTime)
	scopes := permitFor(slices.Collect(maps.Keys(p.paths))).scopes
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

// Owner is the owner of the problem of a change that another node's lock keeps back.
const Owner problems.Owner = "lock"

func (pm *Manager) reportParked(path string, b *locking.Claim) {
	pm.o.Problems.Report(Owner, path, "not sent to any peer yet: "+LockedBy(b), RemedyFor(b))
}
