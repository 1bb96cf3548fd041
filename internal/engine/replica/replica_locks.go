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

// This file has what the lock service tells a replica, and asks of it.

// A LockNote is an event of one of the cluster's locks.
type LockNote struct {
	audit.Record
	Delegated bool          // a node keeps the lock after use, until another asks for it
	Only      LockEventSink // zero: the audit and listeners get it; if Delegated, only listeners do
	Since     time.Time     // of what was missed
}

// A LockEventSink is the only place to which a LockNote goes.
type LockEventSink int

// The outlets.
const (
	Anywhere LockEventSink = iota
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

// MarkLocked makes exactly the files in scopes, which other nodes hold, read-only. The loop must not call it.
func (r *Replica) MarkLocked(scopes []locking.Scope) {
	r.loop.Post(func() { r.readOnly.SetLocked(scopes) })
}

// A readOnlyHost is a replica as package readonly needs it.
type readOnlyHost struct{ r *Replica }

func (h readOnlyHost) MayProtect(path string) bool {
	return !h.r.at(path).is(unpublished) && !h.r.isUnstorable(path)
}
func (h readOnlyHost) ModeChanged(path string, before safefs.Info) {
	h.r.applier.noteOwnCtime(path, before)
}

// ConfigureLocks fills in what the locks need to know of a replica: Leave, BeforeRecall, Members and CatchUp.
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

// lockForCommand is mountlock.LockForCommand. A node that sends no changes needs no lock.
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
