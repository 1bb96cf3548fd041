package replica

import (
	"context"

	"resonate/internal/engine/lock/doclocks"
	"resonate/internal/engine/mount/mountlock"
	"resonate/locking"
)

// This file takes the explicit locks of this node's users. scan_locks.go reports the renames that a lock has to follow,
// and backlog_documents.go lets the holder's versions win over those made without the lock.

// An OwnLock is an explicit lock that a user of this node holds on a path or a directory.
type OwnLock = doclocks.Lock

// SetOwnLock adds or replaces a lock. An OwnLock without scopes removes it. Any goroutine may call it, and it does not
// wait for the loop.
func (r *Replica) SetOwnLock(id locking.RequestID, l OwnLock) {
	r.own.Set(id, l)
	for _, s := range l.Scopes { // a new file may be renamed before the loop has found it
		for at := s.Path; at != ""; at = dirOf(at) {
			if info, err := r.root.Lstat(at); err == nil {
				r.scanner.noteSeen(at, info)
			}
		}
	}
	r.loop.TryPost(func() {}) // if the loop is busy, it has another turn anyway
}

// OnRename makes the loop call renamed when it finds that a path at or above an OwnLock has another name. The rename
// waits while such a lock has Waits set. Call it before Run.
func (r *Replica) OnRename(renamed func(from, to string)) { r.scanner.renamedHere = renamed }

// ErrReliedOn is the error of EndCheckOut while a program's lock needs the check-out.
var ErrReliedOn = mountlock.ErrReliedOn

// EndCheckOut prepares the release of a lock on s: see mountlock.Manager.EndCheckOut.
func (r *Replica) EndCheckOut(ctx context.Context, s locking.Scope) (done func(), err error) {
	return r.mountLocks.EndCheckOut(ctx, s)
}
