package replica

import (
	"time"

	"resonate/audit"
)

// A LockNote is an event of one of the cluster's locks.
type LockNote struct {
	audit.Record
	Delegated bool      // a node keeps the lock after use, until another asks for it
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

// NoteLocks writes lock events to the audit, and sends them to listeners. A delegation changes hands with every edit
// when two nodes work in one place, so only listeners get it; the audit still has the changes made under it, with its
// token. The loop must not call NoteLocks.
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

// Listened reports whether events have a listener. Any goroutine may call it.
func (r *Replica) Listened() bool { return r.journal.HasListeners() }

// StandsAt reports whether path exists in the folder. Any goroutine may call it.
func (r *Replica) StandsAt(path string) bool {
	if ScriptPath(path) != nil {
		return false
	}
	_, err := r.root.Lstat(path)
	return err == nil
}
