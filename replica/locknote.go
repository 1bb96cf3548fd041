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
	Only      Outlet    // zero: it goes to the audit, and is told, unless it is Delegated: then it is told alone
	Since     time.Time // of what was missed
}

// An Outlet is where a LockNote goes alone.
type Outlet int

// The outlets.
const (
	Anywhere Outlet = iota
	ToAudit
	ToListeners
)

// NoteLocks notes what became of locks, and tells it as events. What is delegated goes from hand to hand with every edit where two work in one place:
// that is told to who listens now, and not kept. The changes that were made under it are in the audit, with its token. It must not be called by
// the loop, and waits for it.
func (r *Replica) NoteLocks(notes []LockNote) {
	if len(notes) == 0 {
		return
	}
	r.post(func() {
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

// tellLock tells what became of a lock to who listens now.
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
