package replica

import (
	"time"

	"resonate/audit"
	"resonate/merkle"
)

// A LockNote tells what became of a lock of the cluster.
type LockNote struct {
	audit.Record
	Delegated bool      // it is kept by a node after use, and given up when somebody asks
	Only      Outlet    // zero: the audit and listeners get it; if Delegated, only listeners do
	Since     time.Time // of what was missed
}

// An Outlet is the only place to which a LockNote goes.
type Outlet int

// The outlets.
const (
	Anywhere Outlet = iota
	ToAudit
	ToListeners
)

// NoteLocks writes what became of locks to the audit, and sends it as events. A delegation changes hands with every
// edit when two nodes work in one place, so only the current listeners hear of it. The audit still has the changes made
// under it, with its token. NoteLocks waits for the loop, so the loop must not call it.
func (r *Replica) NoteLocks(notes []LockNote) {
	if len(notes) == 0 {
		return
	}
	r.loop.Post(func() {
		for _, n := range notes {
			switch {
			case n.Only == ToListeners || n.Delegated:
				r.tellLock(n)
			case n.Only == ToAudit:
				r.keepRecord(n.Record)
			default:
				r.note(n.Record)
			}
		}
	})
}

// tellLock tells the current listeners what became of a lock.
func (r *Replica) tellLock(n LockNote) {
	if !r.feed.Heard() {
		return
	}
	if n.Time.IsZero() {
		n.Time = time.Now()
	}
	e := eventOf(n.Record, r.self, r.nameKnown)
	e.Delegated = n.Delegated
	if !n.Since.IsZero() {
		e.Since = &n.Since
	}
	r.feed.Tell(e)
}

// Listened tells whether anybody listens to events. It may be called at any time.
func (r *Replica) Listened() bool { return r.feed.Heard() }

// holderOf returns whose lock a record is about.
func holderOf(rec *audit.Record, self merkle.NodeID) merkle.NodeID {
	switch {
	case !rec.Author.IsZero():
		return rec.Author
	case !rec.Peer.IsZero():
		return rec.Peer
	}
	return self
}

// StandsAt tells whether something stands at path in the folder. It may be called at any time.
func (r *Replica) StandsAt(path string) bool {
	if ScriptPath(path) != nil {
		return false
	}
	_, err := r.root.Lstat(path)
	return err == nil
}
