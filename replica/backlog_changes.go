package replica

import (
	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/reconcile"
)

// awaitsMove reports whether the change of a path waits for a move, or for the decision on one.
func (r *Replica) awaitsMove(path string) bool {
	return r.renames.Covers(path) || r.at(path).is(provisional) || r.goneDirs.byPath[path] != nil || r.provisionalDirAt(path) != ""
}

// provisionalDirAt returns the recorded directory at or above a path that may have been moved away, or "".
func (r *Replica) provisionalDirAt(path string) string {
	for ; path != "" && r.paths.count(provisional) > 0; path = dirOf(path) {
		if r.at(path).is(provisional) && r.catalog.CurrentDisk(path).Kind == merkle.Dir {
			return path
		}
	}
	return ""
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

// locksUnavailable reports whether changes have stopped waiting for the lock service.
func (r *Replica) locksUnavailable() bool { return r.permits.LastState() == reconcile.NoLocks }

// awaitsReview reports whether a change waits for the review, or is in a directory that replaced a file by such a one.
func (r *Replica) awaitsReview(c *change) bool {
	for ; c != nil && r.review.Open(); c = c.under {
		if c.early && !c.judged {
			return true
		}
	}
	return false
}

// awaitsRestore reports whether a change waits because a restore may have begun, or its database may come from one.
func (r *Replica) awaitsRestore(c *change) bool {
	return !c.judged && (r.backups.Delays(c.attrs, c.disk) || r.readsRestoredDatabase(c.path))
}

// readsRestoredDatabase reports whether path is the journal of a database that is being read during a restore.
func (r *Replica) readsRestoredDatabase(path string) bool {
	if !r.backups.Restoring() {
		return false
	}
	u, role := unit.Of(path, unit.ByName)
	return role == unit.Journal && r.at(u.Root).is(beingRead)
}

// awaitsNewest reports whether the change of a path has its lock, and waits for peers' versions.
func (r *Replica) awaitsNewest(path string) bool {
	if held, ready := r.mountLocks.Covers(path); held {
		return !ready
	}
	return r.at(path).rebase != nil || r.permits.AwaitsNewest(path)
}

// isRenamedFile reports whether the file of c was recorded at another path. If the disk cannot tell, its content does.
func (r *Replica) isRenamedFile(c *change) bool {
	p := r.renames.PairTo(c.path)
	if p == nil || p.Kind == merkle.Dir || c.attrs == nil || c.disk.Inode != p.Inode {
		return false
	}
	e := r.tree.Get(p.From)
	return p.Same.Or(e.Live() && c.sameContentAs(&change{attrs: &e.Attributes}))
}
