package replica

import (
	"context"

	"resonate/internal/engine/lock/doclocks"
	"resonate/internal/engine/mount/mountlock"
	"resonate/locking"
)

// This file tells the replica of the explicit locks that this node's users hold. scan_locks.go reports the renames that
// such a lock has to follow, and backlog_documents.go lets the holder's versions win over those made without the lock.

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

// OnRename makes the loop call renamed when it finds that a path at or above an OwnLock was renamed. The rename is not
// published while that lock has Waits set. Call it before Run.
func (r *Replica) OnRename(renamed func(from, to string)) { r.scanner.renamedHere = renamed }

// ErrReliedOn is what EndCheckOut returns while a program's lock in the mount depends on the explicit lock.
var ErrReliedOn = mountlock.ErrReliedOn

// EndCheckOut prepares the release of a user's explicit lock on s. It waits until the programs' locks in the mount no
// longer depend on that lock. If it fails, the lock has to stay. The caller must call done in either case.
func (r *Replica) EndCheckOut(ctx context.Context, s locking.Scope) (done func(), err error) {
	return r.mountLocks.EndCheckOut(ctx, s)
}
