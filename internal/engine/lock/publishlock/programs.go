package publishlock

import (
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/state/pathview"
	"resonate/locking"
)

// This file handles changes in the plain folder that are blocked by a program's lock in another node's mount. The
// program may only read the file, or hold the lock for one transaction, so an edit is parked, which means that it waits
// unpublished (parked.go), rather than undone. If the program saves the file, its version keeps the name, as under an
// explicit lock. A rename is undone after moveTimeout.
//
// The file also keeps one busy path from delaying the others in a lock request: split cancels the request and asks for
// that path alone, and askOthers asks for the rest.

const (
	// moveTimeout is how long a rename waits for a program's lock until it is undone. Its request blocks others.
	moveTimeout = time.Second
	// splitAfter is how long a request waits for one busy path before its other paths are requested separately.
	splitAfter = 400 * time.Millisecond
	// narrowTime is how long requests avoid whole trees, after a request for a tree was blocked by a lock that its
	// holder does not give up at once.
	narrowTime = 30 * time.Second
)

// yieldToProgram undoes the changes of p that have waited for the lock of a program on another node, if that program
// has saved the same files meanwhile. It reports whether there were any.
func (pm *Manager) yieldToProgram(p *lockRequest) bool {
	if p.program == nil || p.program.Mode != locking.Exclusive {
		return false
	}
	saved := maps.Clone(p.paths)
	maps.DeleteFunc(saved, func(path string, _ bool) bool {
		flags := pm.o.Host.Paths().Flags(path)
		return !flags.Any(pathview.Changed) || !flags.Any(pathview.Incoming)
	})
	if len(saved) == 0 {
		return false
	}
	_, touched, _ := pm.o.Host.Refuse(saved, p.program)
	return touched
}

// advanceBehindProgram takes the next step for p, which waits for the end of a program's lock on another node. Unlike
// with an explicit lock, the change goes ahead without the lock if that node does not answer.
func (pm *Manager) advanceBehindProgram(p *lockRequest, now time.Time) {
	switch {
	case pm.yieldToProgram(p), p.blocker != nil && p.blocker.Held && p.blocker.Explicit(), !pm.Locks.Guaranteed() && now.Sub(p.since) >= lockTimeout:
		pm.cancel(p)
	case pm.awaitsAbsentNode(p, now):
		pm.waive(p)
	case p.traced:
	case now.Sub(p.since) < moveTimeout:
		pm.o.Loop.WakeIn(moveTimeout - now.Sub(p.since))
	default:
		if p.traced = true; pm.o.Host.UndoRenames(p.paths, p.program) {
			pm.cancel(p)
		}
	}
}

// refusesMove reports whether p is for a move that another node's lock does not allow.
func (p *lockRequest) refusesMove(now time.Time) bool {
	b := p.blocker
	return p.moves() && p.grant == nil && b != nil && b.Firm() && (b.Explicit() || now.Sub(p.since) >= moveTimeout)
}

// split lets the other paths of p go first, if it has waited long for one that another node uses. It reports whether p
// was replaced.
func (pm *Manager) split(p *lockRequest, now time.Time) bool {
	b := p.blocker
	if b == nil || !b.Held || len(b.Scopes) == 0 || b.Scopes[0].Kind != locking.OnePath {
		return false
	}
	if p.moves() || p.parked || now.Sub(p.since) < splitAfter {
		return false
	}
	if p.apart = len(p.paths) < 2; p.apart {
		return false
	}
	path := b.Scopes[0].Path
	if !p.paths[path] {
		return pm.narrow(p, now)
	}
	pm.cancel(p)
	alone := requestFor([]string{path})
	alone.apart = true
	pm.ask(alone, now)
	pm.askOthers(p, []string{path}, now)
	return true
}

// askOthers requests the paths of p again, except those in blocked. The lock service names only one blocker at a time,
// so it sends two halves, which finds many blockers in few round trips.
func (pm *Manager) askOthers(p *lockRequest, blocked []string, now time.Time) {
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(p.paths)), func(path string) bool { return slices.Contains(blocked, path) })
	for half := range slices.Chunk(others, max((len(others)+1)/2, 1)) {
		if part := requestFor(half); !TooMany(part.scopes) { // otherwise their changes ask again
			pm.ask(part, now)
		}
	}
}

// lockedBy returns the paths of p that b covers.
func (p *lockRequest) lockedBy(b *locking.Claim) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.paths)), func(path string) bool { return !b.Scopes[0].Covers(onePath(path)) })
}
