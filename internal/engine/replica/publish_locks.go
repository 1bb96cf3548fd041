package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
)

// This file connects the pending changes to package publishlock, which requests and keeps their locks. It also ranks a
// change against the versions made under explicit locks. publisher.go lists all stages of publishing.

func onePath(path string) locking.Scope { return locking.Scope{Kind: locking.OnePath, Path: path} }

// askLocks requests the locks of several changes in one request. If the leader of the voters is absent, it lets the
// changes be published without locks instead.
func (pb *publisher) askLocks(need []*change, now time.Time) {
	if len(need) == 0 {
		return
	}
	if pb.publishLocks.Waives() {
		for _, c := range need {
			c.waived = true
		}
		pb.loop.WakeIn(0)
		return
	}
	paths := make([]string, len(need))
	for i, c := range need {
		paths[i] = c.path
	}
	pb.publishLocks.Ask(paths, now)
}

// A publishLocksHost implements publishlock.Host. Its methods for refused locks are in publish_refused.go and
// publish_undo.go.
type publishLocksHost struct{ pb *publisher }

func (h publishLocksHost) SharesLocks() bool    { return h.pb.sharesLocks() }
func (h publishLocksHost) Requested()           { h.pb.mountLocks.ExpectVersions() }
func (h publishLocksHost) Resume(path string)   { h.pb.resume(path) }
func (h publishLocksHost) Paths() pathview.View { return &h.pb.paths }

func (h publishLocksHost) Busy(path string) bool {
	return h.pb.anyNameChanges(path) || slices.Contains(h.pb.events.Pausing(), path)
}

func (h publishLocksHost) Granted(g *locking.Grant) *barriers.Barrier {
	return h.pb.mountLocks.StartBarrier(g, locking.Scope{}, false)
}

func (h publishLocksHost) Rebasing(covers func(string) bool) (paths []string) {
	for _, s := range h.pb.paths.with(beingRebased) {
		if s.change == s.rebase.c {
			paths = append(paths, s.change.sharingLock()...)
		}
	}
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return !covers(path) })
}

func (h publishLocksHost) Waive(covers func(string) bool) {
	for path, c := range h.pb.paths.changes() {
		if covers(path) {
			c.waived = true
		}
	}
}

// rankByLocks adjusts the lock token of op for one change. The higher token wins a conflict, and that must be the token
// of a user who holds an explicit lock on the file. So the holder's own change gets the flag Locked, and gets the
// lock's token even while this node is cut off. A change here that has not seen the version of a holder on another node
// gets no token. It was made while the holder had the file locked, and the later token under which it is published
// would let it win.
func (pb *publisher) rankByLocks(c *change, op operation) operation {
	if c.attrs == nil || c.attrs.Kind == merkle.Dir || c.cause != reconcile.Edited {
		return op
	}
	switch own := pb.own.Covering(c.path); {
	case own != nil && op.by.Token == merkle.Token{}:
		op.locked, op.by.Token = true, merkle.Token(own.Token)
	case own != nil, pb.mountLocks.InSection(c.path):
		op.locked = true
	case pb.missedHoldersSave(c):
		op.by.Token = merkle.Token{}
	}
	return op
}

// missedHoldersSave reports whether a version that another node has made under an explicit lock is queued at the path
// of c, and c neither has seen it nor is combined with it.
func (pb *publisher) missedHoldersSave(c *change) bool {
	p := pb.at(c.path)
	if b := p.rebase; b != nil && b.c == c && b.outcome != reconcile.AsFound && b.outcome != reconcile.Beside {
		return false // The rebase combines c with the incoming version.
	}
	return slices.ContainsFunc(p.incoming, func(in *incoming) bool {
		v := in.theirs.Version
		if in.own || v.Locked == 0 || v.Author == pb.self {
			return false
		}
		mine := pb.tree.Get(c.path)
		return mine == nil || mine.Version.Vector.Of(v.Author) < v.Stamp
	})
}
