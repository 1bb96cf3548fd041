package replica

import (
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file answers what a local change waits for.

// awaitsMove reports whether the change of a path waits for a move, or for the decision on one.
func (bl *backlog) awaitsMove(path string) bool {
	return bl.renames.Covers(path) || bl.at(path).is(provisional) || bl.goneDirs.byPath[path] != nil || bl.provisionalDirAt(path) != ""
}

// provisionalDirAt returns the recorded directory at or above a path that may have been moved away, or "".
func (bl *backlog) provisionalDirAt(path string) string {
	for ; path != "" && bl.paths.count(provisional) > 0; path = dirOf(path) {
		if bl.at(path).is(provisional) && bl.catalog.CurrentDisk(path).Kind == merkle.Dir {
			return path
		}
	}
	return ""
}

// awaitedByMove returns why the move waits that a change is part of.
func (bl *backlog) awaitedByMove(path string) reconcile.Reason {
	switch locks := bl.publishLocks.LastState(); {
	case locks == reconcile.LocksSoon, locks == reconcile.LocksCutOff:
		return reconcile.ForMajority
	case bl.publishLocks.Awaited(path) != 0:
		return reconcile.ForLock
	}
	return reconcile.ForRename
}

// lockHolder returns the name of the other machine that has the lock for which a change waits, or "".
func (bl *backlog) lockHolder(path string) string {
	if holder := bl.publishLocks.Holder(path); !holder.IsZero() {
		return bl.sessions.MemberName(holder)
	}
	return ""
}

// lockAwaited returns why locks delay the change of a path, or zero.
func (bl *backlog) lockAwaited(path string) reconcile.Reason {
	held, ready := bl.mountLocks.Covers(path)
	switch {
	case bl.rollback.Covers(path), !held && bl.batches.Covers(path):
		return reconcile.ForCommand
	case bl.mountLocks.Withholds(path):
		return reconcile.ForFence
	case bl.publishLocks.IsLent(path), bl.own.Delays(path, bl.locksUnavailable()):
		return reconcile.ForLock
	case bl.awaitsMove(path):
		return bl.awaitedByMove(path) // or the move would be sent in parts
	case ready:
		return 0
	case held:
		return reconcile.ForNewest
	}
	return bl.publishLocks.Awaited(path)
}

// locksUnavailable reports whether changes have stopped waiting for the lock service.
func (bl *backlog) locksUnavailable() bool { return bl.publishLocks.LastState() == reconcile.NoLocks }

// awaitsReview reports whether a change waits for the review, or is in a directory that replaced a file by such a one.
func (bl *backlog) awaitsReview(c *change) bool {
	for ; c != nil && bl.review.Open(); c = c.under {
		if c.early && !c.burstChecked {
			return true
		}
	}
	return false
}

// awaitsRestore reports whether a change waits because a restore may have begun, or its database may come from one.
func (bl *backlog) awaitsRestore(c *change) bool {
	return !c.burstChecked && (bl.backups.Delays(c.attrs, c.disk) || bl.readsRestoredDatabase(c.path))
}

// readsRestoredDatabase reports whether path is the journal of a database that is being read during a restore.
func (bl *backlog) readsRestoredDatabase(path string) bool {
	if !bl.backups.Restoring() {
		return false
	}
	u, role := appfiles.Of(path, appfiles.ByName)
	return role == appfiles.Journal && bl.at(u.Root).is(beingRead)
}

// awaitsNewest reports whether the change of a path has its lock, and waits for peers' versions.
func (bl *backlog) awaitsNewest(path string) bool {
	if held, ready := bl.mountLocks.Covers(path); held {
		return !ready
	}
	return bl.at(path).rebase != nil || bl.publishLocks.AwaitsNewest(path)
}

// isRenamedFile reports whether the file of c was recorded at another path. If the disk cannot tell, its content does.
func (bl *backlog) isRenamedFile(c *change) bool {
	p := bl.renames.PairTo(c.path)
	if p == nil || p.Kind == merkle.Dir || c.attrs == nil || c.disk.Inode != p.Inode {
		return false
	}
	e := bl.tree.Get(p.From)
	return p.Same.Or(e.Live() && c.sameContentAs(&change{attrs: &e.Attributes}))
}
