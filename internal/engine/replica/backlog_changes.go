package replica

import (
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file finds out what an unpublished local change waits for: a move, a lock, or a check for a restored backup. The
// answers become facts of the path (backlog_facts.go).

// awaitsMove reports whether the local change at path is part of a rename, or may turn out to be.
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

// awaitedByMove returns what delays the move that includes path: the voters, a lock, or else the move's other parts.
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

// lockAwaited returns the reason for which a lock, a command or a move delays the local change at path, or zero.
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
		// Publishing this change alone would split the move into parts.
		return bl.awaitedByMove(path)
	case ready:
		return 0
	case held:
		return reconcile.ForNewest
	}
	return bl.publishLocks.Awaited(path)
}

// locksUnavailable reports whether changes have stopped waiting for the lock service.
func (bl *backlog) locksUnavailable() bool { return bl.publishLocks.LastState() == reconcile.NoLocks }

// awaitsReview reports whether c waits for the review of the changes that the first scan finds (package firstscan). It
// also waits if the change of a directory above it does, as when that directory has replaced a file.
func (bl *backlog) awaitsReview(c *change) bool {
	for ; c != nil && bl.review.Open(); c = c.under {
		if c.early && !c.burstChecked {
			return true
		}
	}
	return false
}

// awaitsRestore reports whether c waits because a backup may be being restored into the folder. That applies if c
// itself looks restored, or if it is the journal of a database that is still being read.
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

// awaitsNewest reports whether the local change at path has its lock, but still waits for the peers' newest versions or
// for its rebase onto one of them.
func (bl *backlog) awaitsNewest(path string) bool {
	if held, ready := bl.mountLocks.Covers(path); held {
		return !ready
	}
	return bl.at(path).rebase != nil || bl.publishLocks.AwaitsNewest(path)
}

// isRenamedFile reports whether the file of c is one that was recorded at another path. Inodes are reused, so if the
// file system cannot tell whether it is the same file, its content must equal that of the old path.
func (bl *backlog) isRenamedFile(c *change) bool {
	p := bl.renames.PairTo(c.path)
	if p == nil || p.Kind == merkle.Dir || c.attrs == nil || c.disk.Inode != p.Inode {
		return false
	}
	e := bl.tree.Get(p.From)
	return p.Same.Or(e.Live() && c.sameContentAs(&change{attrs: &e.Attributes}))
}
