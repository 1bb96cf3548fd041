package lostversions

import (
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// Unclean reports whether the machine may have lost power since the run that wrote last. boot identifies this boot.
func Unclean(last index.Meta, boot string) bool {
	return !last.Clean && !last.Node.IsZero() && last.Boot != boot
}

// Crashed notes a crash of the run that wrote last. No stamp above floor was ever issued, and the next one must be.
func (l *Tracker) Crashed(last index.Meta, floor merkle.Stamp) {
	c := &index.Crash{Committed: last.Written, Restarted: time.Now().UnixNano(), Reserved: last.Reserved, Floor: floor}
	if l.crash != nil {
		c.Committed = l.crash.Committed
	}
	// A folder that was made after its index was written is a backup. What it lacks was not lost by this disk. That
	// holds for a later crash too, until the node has caught up.
	if born, _ := l.root.BirthTime(folder.StateDir); born > last.Written || l.crash != nil && l.crash.Reserved == 0 {
		c.Reserved = 0
	}
	l.crash = c
}

// Recovered notes that the interrupted work of the last run is finished. That has changed the ctimes of files, which
// still count as left by the crash.
func (l *Tracker) Recovered() {
	if l.crash != nil {
		l.crash.Restarted = time.Now().Add(time.Microsecond).UnixNano() // ctimes that must differ may run ahead of the clock
	}
}

// Saved returns what the index has to keep, nil if the recovery is over.
func (l *Tracker) Saved() *index.Crash { return l.crash }

// Settle ends the recovery if no member can have a version that this node has lost and not heard of. That is so if all
// have the same tree as this node, or if the horizon has passed one of its later stamps.
func (l *Tracker) Settle(allEqual bool, horizon merkle.Vector) (ended bool) {
	clear(l.untouched)
	if l.crash == nil || !allEqual && horizon.Of(l.self) <= l.crash.Floor {
		return false
	}
	l.crash = nil
	return true
}

// leftByCrash reports whether a file has not changed since the start that followed the crash.
func (l *Tracker) leftByCrash(d index.Disk) bool {
	return l.crash != nil && d.Kind == merkle.File && d.CTime <= l.crash.Restarted
}

// IsCrashRemnant reports whether the crash may have left a file, and it is empty or all zeros. blocks is nil if not
// read.
func (l *Tracker) IsCrashRemnant(d index.Disk, blocks merkle.BlockList) bool {
	return l.leftByCrash(d) && blocks != nil && !slices.ContainsFunc(blocks, func(b merkle.Block) bool {
		return !folder.IsHole(b) && b.Hash != merkle.HashBlock(make([]byte, b.Size))
	})
}

// wasLost reports whether the disk has lost the synced version of a file that it has with other content. That is so if
// the file is older. With the same date it is so if the version was saved here, and no commit has flushed it.
func (l *Tracker) wasLost(synced *merkle.Entry, mtime int64) bool {
	return mtime < synced.MTime || mtime == synced.MTime && l.isUnflushed(synced.Version.Origin())
}

// isUnflushed reports whether this node made an operation after the last commit before the crash.
func (l *Tracker) isUnflushed(op merkle.Component) bool {
	return op.Node == l.self && time.UnixMicro(int64(op.Stamp)).UnixNano() > l.crash.Committed
}

// madeAndLost reports whether this node made an operation after it had synced mine, and lost it in the crash. If the
// operation precedes the last commit, a restored backup has lost it, not the disk.
func (l *Tracker) madeAndLost(op merkle.Component, mine *merkle.Entry) bool {
	return l.crash != nil && l.isUnflushed(op) && op.Stamp <= l.crash.Reserved && stampIn(mine, l.self) < op.Stamp
}

// noteDirectories looks at the directories around a path before a peer's version changes them.
func (l *Tracker) noteDirectories(path string, e *merkle.Entry) {
	if l.crash == nil {
		return
	}
	dir, _ := merkle.SplitPath(path)
	l.isUntouched(dir)
	if e.IsDir() {
		l.isUntouched(path)
	}
}

// isUntouched reports whether no name was made or removed in a directory since the last commit before the crash. A
// directory that is missing counts as untouched: it comes back as a whole.
func (l *Tracker) isUntouched(dir string) bool {
	untouched, known := l.untouched[dir]
	if !known {
		name := dir
		if dir == "" {
			name = "."
		}
		info, err := l.root.Lstat(name)
		slack := clockSlack
		if info.CTime%int64(time.Second) == 0 {
			slack = coarseSlack
		}
		untouched = folder.Absent(err) || err == nil && info.CTime < l.crash.Committed-int64(slack)
		l.untouched[dir] = untouched
	}
	return untouched
}

// How far the times of a file system may lag behind the clock, if it keeps fractions of seconds and if it does not.
const (
	clockSlack  = 20 * time.Millisecond
	coarseSlack = 2 * time.Second
)

// LostSave reports whether theirs is a file that was saved here, and that the disk no longer had after the crash. It
// must not replace mine, which is on the disk: other files there may depend on that, as a database does on its log.
//
// A missing file may have been deleted, and the journal of a database must not come back. So such a file gets its name
// again only if its directory shows that the disk never had it.
func (l *Tracker) LostSave(path string, mine, theirs *merkle.Entry) bool {
	if theirs.Kind != merkle.File || theirs.Version.Author != l.self || !l.madeAndLost(theirs.Version.Origin(), mine) ||
		reconcile.IsCopy(path, theirs) {
		return false
	}
	if mine != nil && !theirs.Version.Vector.Covers(mine.Version.Vector) {
		return false // an ordinary conflict
	}
	if mine.Live() {
		return mine.Kind == merkle.File && mine.Size > 0 && mine.Content != theirs.Content
	}
	dir, _ := merkle.SplitPath(path)
	return !l.isUntouched(dir)
}

// Replaces reports whether e replaces crash remnants that this node has published. An edit of that file does not count.
func (l *Tracker) Replaces(e, mine *merkle.Entry) bool {
	return reconcile.Outranks(e, mine) && mine.Version.Author == l.self &&
		(e.Version.Content.Stamp != 0 || !e.Version.Vector.Covers(mine.Version.Vector))
}

// LostUpTo returns the greatest stamp that this node may have issued and lost in a crash, or 0.
func (l *Tracker) LostUpTo() merkle.Stamp {
	if l.crash == nil {
		return 0
	}
	return l.crash.Reserved
}
