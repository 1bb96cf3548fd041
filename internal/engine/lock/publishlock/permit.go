package publishlock

import (
	"slices"
	"time"

	"resonate/internal/engine/disk/renames"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/folder"
	"resonate/locking"
	"resonate/locking/lockservice"
)

// This file defines a lock request, and the questions about a single one. request.go sends and advances the requests.

// A lockRequest is a lock that changes wait for, or that a caller of Await waits for.
type lockRequest struct {
	id        locking.RequestID
	since     time.Time      // when the request was sent
	probed    time.Time      // when the nodes that it waits for were last probed
	blocker   *locking.Claim // what the lock table has last said that it waits for
	program   *locking.Claim // the lock of another node's program that it has waited for; nil: none
	caller    *caller        // the goroutine in Await; nil for a request for local changes
	scopes    []locking.Scope
	paths     map[string]bool // of the changes
	queued    bool            // the lock table has the request
	cancelled bool            // nobody waits for it any more
	parked    bool            // it waits for the end of a user's or a program's lock on another node
	stranded  bool            // it began to wait while no peer had the versions that undo its changes
	traced    bool            // its deletions are known to be no parts of renames
	apart     bool            // it has waited long for one path that another node uses
	from, to  string          // of the move that it is for; "": none

	move      *renames.Pair // the move that it was requested for, or nil
	manyMoves bool          // it is for a tree that contains many renames, whose names are in paths

	grant   *locking.Grant    // nil until the lock is granted
	loan    *borrowedLock     // set if nearby nodes were asked to lend the lock; nil: the lock table was
	barrier *barriers.Barrier // nil: the newest versions are here
	shrunk  time.Time         // when it last released the paths that no longer wait for a rebase
}

// requestFor returns a request for the changes at paths, with one scope for each path, sorted.
func requestFor(paths []string) *lockRequest {
	p := &lockRequest{paths: make(map[string]bool, len(paths))}
	for _, path := range paths {
		p.paths[path] = true
		p.scopes = append(p.scopes, onePath(path))
	}
	slices.SortFunc(p.scopes, locking.Scope.Compare)
	return p
}

// ready reports whether the lock is granted and the newest versions are here.
func (p *lockRequest) ready() bool { return p.grant != nil && p.barrier.Passed() }

// covers reports whether a change of path waits for p.
func (p *lockRequest) covers(path string) bool {
	return p.paths[path] || p.moves() && folder.Below(p.from, p.to)(path)
}

func (p *lockRequest) moves() bool { return p.from != "" }

// granted reports whether s is within what was granted.
func (p *lockRequest) granted(s locking.Scope) bool {
	// With more than two scopes, there is one for each path.
	if p.grant != nil && p.grant.Scopes == nil && len(p.scopes) > 2 && s.Kind == locking.OnePath {
		return p.paths[s.Path]
	}
	return p.grant != nil && slices.ContainsFunc(GrantedScopes(p.grant, p.scopes), s.Overlaps)
}

// GrantedScopes returns the scopes of g, which answers a request for asked.
func GrantedScopes(g *locking.Grant, asked []locking.Scope) []locking.Scope {
	if g.Scopes == nil {
		return asked
	}
	return g.Scopes
}

// blocked reports whether p waits for a lock that another node does not give up at once.
func (p *lockRequest) blocked(now time.Time) bool {
	return p.parked || p.grant == nil && p.blocker != nil && now.Sub(p.since) >= shrinkAfter
}

// isNeedless reports whether the blocked request p should be cancelled, because this node now holds the lock of one of
// its paths, as when its user has locked the file. p may then be queued behind a request that waits for that very lock.
// Without its lock, a rename is published as separate deletions and creations, so its request is cancelled only if its
// blocker does wait for that lock.
func (p *lockRequest) isNeedless(locks *lockservice.Service) bool {
	isHeld := func(path string) bool { return holds(locks, onePath(path)) }
	if !p.moves() {
		return anyPath(p.paths, isHeld)
	}
	isAwaited := func(path string) bool {
		return slices.ContainsFunc(p.blocker.Scopes, onePath(path).Overlaps) && isHeld(path)
	}
	return WaitsForOwn(locks, p.blocker) || !p.blocker.Held && anyPath(p.paths, isAwaited)
}

// WaitsForOwn reports whether b is a queued request for a lock that this node holds and does not give up. A rename that
// is queued behind b would wait until that lock ends. Published as separate deletions and creations, it need not,
// because each of them is either under the lock or outside it.
func WaitsForOwn(locks *lockservice.Service, b *locking.Claim) bool {
	return b != nil && !b.Held && len(b.Scopes) > 0 && holds(locks, b.Scopes[0])
}

// WouldBeRecalled reports whether this node would be asked before any connected member gets the lock of path. That is
// so if it holds the lock, or is alone. Any goroutine may call it. locks may be nil.
func WouldBeRecalled(locks *lockservice.Service, path string) bool {
	return locks == nil || locks.Alone() || holds(locks, onePath(path))
}

func holds(locks *lockservice.Service, s locking.Scope) bool {
	_, ok := locks.Use(s)
	if ok {
		locks.EndUse(s)
	}
	return ok
}

// shrink narrows the granted request p to paths, so that other nodes do not wait for the slow rebase of an unrelated
// path. It acts at most once in shrinkAfter, and returns the time until the next call is due.
func (p *lockRequest) shrink(locks *lockservice.Service, paths []string, now time.Time) time.Duration {
	if p.shrunk.IsZero() {
		p.shrunk = now
	}
	if wait := shrinkAfter - now.Sub(p.shrunk); wait > 0 {
		return wait
	}
	p.shrunk = now
	if p.loan != nil { // a borrowed lock expires soon anyway
		return shrinkAfter
	}
	rest := requestFor(paths)
	locks.NarrowUse(p.scopes, rest.scopes)
	p.paths, p.scopes, p.from, p.to = rest.paths, rest.scopes, "", ""
	return shrinkAfter
}

// anyPath reports whether match is true for one of paths.
func anyPath(paths map[string]bool, match func(string) bool) bool {
	for path := range paths {
		if match(path) {
			return true
		}
	}
	return false
}
