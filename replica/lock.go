package replica

import (
	"slices"
	"time"

	"resonate/locking"
	"resonate/locking/desk"
	"resonate/members"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/barriers"
)

// This file connects package permits to the changes. A change may also have its lock from a Hold of the mount, or wait
// for a command that runs under a lock.

// UseLocks makes changes wait for the locks of their paths. Call it before Run.
func (r *Replica) UseLocks(d *desk.Desk) {
	r.locks = d
	r.permits.Locks = d
	r.copies.Locks = d
	r.files.Locks = d
	r.mountLocks.Locks = d
}

// sharesLocks reports whether the cluster has another member, which locks must keep out.
func (r *Replica) sharesLocks() bool {
	return slices.ContainsFunc(r.Members().List(), func(m members.Member) bool {
		return m.ID != members.ID(r.self) && !m.Forgotten && !m.Store
	})
}

// lockAwaited returns why locks delay the change of a path, or zero.
func (r *Replica) lockAwaited(path string) reconcile.Reason {
	held, ready := r.mountLocks.Covers(path)
	switch {
	case r.rollback.Covers(path), !held && r.batches.Covers(path):
		return reconcile.ForCommand
	case r.mountLocks.Withholds(path):
		return reconcile.ForFence
	case r.permits.IsLent(path), r.own.Delays(path, r.locksUnavailable()):
		return reconcile.ForLock
	case r.awaitsMove(path):
		return reconcile.ForLock // or the move would be sent in parts
	case ready:
		return 0
	case held:
		return reconcile.ForNewest
	}
	return r.permits.Awaited(path)
}

// awaitsNewest reports whether the change of a path has its lock, and waits for peers' versions.
func (r *Replica) awaitsNewest(path string) bool {
	if held, ready := r.mountLocks.Covers(path); held {
		return !ready
	}
	return r.at(path).rebase != nil || r.permits.AwaitsNewest(path)
}

func onePath(path string) locking.Scope { return locking.Scope{Kind: locking.OnePath, Path: path} }

// askLocks requests the locks of several changes with one request.
func (r *Replica) askLocks(need []*change, now time.Time) {
	if len(need) == 0 {
		return
	}
	if r.permits.Waives() {
		for _, c := range need {
			c.waived = true
		}
		r.loop.WakeIn(0)
		return
	}
	paths := make([]string, len(need))
	for i, c := range need {
		paths[i] = c.path
	}
	r.permits.Ask(paths, now)
}

// A permitsHost is a replica as package permits needs it. See also lock_refused.go and lock_undo.go.
type permitsHost struct{ r *Replica }

func (h permitsHost) SharesLocks() bool         { return h.r.sharesLocks() }
func (h permitsHost) Requested()                { h.r.mountLocks.ExpectVersions() }
func (h permitsHost) Resume(path string)        { h.r.resume(path) }
func (h permitsHost) Busy(path string) bool     { return h.r.anyNameChanges(path) }
func (h permitsHost) Arriving(path string) bool { return h.r.comesNow(path) }

func (h permitsHost) Granted(g *locking.Grant) *barriers.Barrier {
	return h.r.mountLocks.StartBarrier(g, locking.Scope{}, false)
}

func (h permitsHost) Rebasing(covers func(string) bool) (paths []string) {
	for _, s := range h.r.paths.with(beingRebased) {
		if s.change == s.rebase.c {
			paths = append(paths, s.change.sharingLock()...)
		}
	}
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return !covers(path) })
}

func (h permitsHost) Waive(covers func(string) bool) {
	for path, c := range h.r.paths.changes() {
		if covers(path) {
			c.waived = true
		}
	}
}
