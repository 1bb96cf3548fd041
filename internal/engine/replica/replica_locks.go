package replica

import (
	"context"
	"time"

	"resonate/internal/folder/audit"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file connects the lock service to the replica. The service reports lock events and other nodes' locks, and asks
// for the members and for what a lock's next holder must have seen (replica_barrier.go).

// A LockNote is an event of one of the folder's locks, such as a grant or a release.
type LockNote struct {
	audit.Record
	Delegated bool          // a node keeps the lock after use, until another asks for it
	Only      LockEventSink // zero: the audit and listeners get it; if Delegated, only listeners do
	Since     time.Time     // as in control.Event; may be zero
}

// A LockEventSink says whether a lock event goes to the audit log, to the listeners for events, or to both.
type LockEventSink int

// The values of LockEventSink.
const (
	Anywhere LockEventSink = iota
	ToAudit
	ToListeners
)

// NoteLocks writes lock events to the audit log, and sends them to the listeners. Events of delegations go only to the
// listeners, because a delegation changes hands with every edit when two nodes work in one place. The audit log still
// has the changes made under it, with its token. The loop must not call NoteLocks.
func (r *Replica) NoteLocks(notes []LockNote) {
	if len(notes) == 0 {
		return
	}
	r.loop.Post(func() {
		for _, n := range notes {
			switch {
			case n.Only == ToListeners || n.Delegated:
				r.audit.EmitLock(n.Record, n.Delegated, n.Since)
			case n.Only == ToAudit:
				r.audit.AddSilently(n.Record)
			default:
				r.audit.Add(n.Record)
			}
		}
	})
}

// Listened reports whether events have a listener. Any goroutine may call it.
func (r *Replica) Listened() bool { return r.audit.HasListeners() }

// Exists reports whether path exists in the folder. Any goroutine may call it.
func (r *Replica) Exists(path string) bool {
	if ScriptPath(path) != nil {
		return false
	}
	_, err := r.root.Lstat(path)
	return err == nil
}

// MarkLocked makes the files in scopes read-only, because other nodes hold their locks. Files that an earlier call
// covered and this one does not become writable again. The loop must not call it.
func (r *Replica) MarkLocked(scopes []locking.Scope) {
	r.loop.Post(func() { r.readOnly.SetLocked(scopes) })
}

// A readOnlyHost implements readonly.Host.
type readOnlyHost struct{ r *Replica }

func (h readOnlyHost) MayProtect(path string) bool {
	return !h.r.at(path).is(unpublished) && !h.r.isUnstorable(path)
}
func (h readOnlyHost) ModeChanged(path string, before safefs.Info) {
	h.r.applier.noteOwnCtime(path, before)
}

// ConfigureLocks returns c with the callbacks into the replica set: Leave, BeforeRecall, Members and CatchUp.
func ConfigureLocks(r *Replica, c lockservice.Config) lockservice.Config {
	c.Leave, c.BeforeRecall = r.left, r.beforeRecall
	c.Members = func() (ids []locking.NodeID) {
		for _, m := range r.Members().List() {
			if !m.Forgotten && !m.Store {
				ids = append(ids, locking.NodeID(m.ID))
			}
		}
		return ids
	}
	c.CatchUp = func(ctx context.Context, id locking.NodeID) bool {
		return r.awaitPeer(ctx, merkle.NodeID(id)) == nil || !r.files.EverUsed()
	}
	return c
}

// awaitPeer returns when a peer has all that this node has published.
func (r *Replica) awaitPeer(ctx context.Context, id merkle.NodeID) error {
	since := time.Now()
	return r.loop.Await(ctx, func() bool {
		p := r.peers[id]
		if p == nil {
			return false
		}
		r.sessions.FlushHeld(p)
		r.sessions.Pump(p)
		return r.replication.Has(p, "", since)
	})
}

// lockForCommand locks paths for a command that changes them: see mountlock.Manager.LockForCommand. A receive-only node
// sends no changes, so it locks nothing.
func (r *Replica) lockForCommand(ctx context.Context, paths []string, below bool) (unlock func(), err error) {
	if r.o.Mode == Receive {
		paths = nil
	}
	return r.mountLocks.LockForCommand(ctx, paths, below)
}

// UseLocks makes changes wait for the locks of their paths. Call it before Run.
func (r *Replica) UseLocks(d *lockservice.Service) {
	r.locks = d
	r.watchersLocks.Store(d)
	r.publishLocks.Locks = d
	r.replication.Locks = d
	r.files.Locks = d
	r.mountLocks.Locks = d
}
