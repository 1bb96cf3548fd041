package replica

import (
	"time"

	"resonate/audit"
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
				r.journal.EmitLock(n.Record, n.Delegated, n.Since)
			case n.Only == ToAudit:
				r.journal.AddSilently(n.Record)
			default:
				r.journal.Add(n.Record)
			}
		}
	})
}

// Listened tells whether anybody listens to events. It may be called at any time.
func (r *Replica) Listened() bool { return r.journal.HasListeners() }

// StandsAt tells whether something stands at path in the folder. It may be called at any time.
func (r *Replica) StandsAt(path string) bool {
	if ScriptPath(path) != nil {
		return false
	}
	_, err := r.root.Lstat(path)
	return err == nil
}
