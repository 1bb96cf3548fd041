package editors

import (
	"slices"
	"time"

	"resonate/internal/folder"
)

// A peer's rename does not wait for an open file, or a log would stop the rename of its directory. An editor then saves
// under the old name, and the document exists twice. The caller has the two names listed as a split.

// saveTime is how long after its close a document without a lock file may still be saved under its old name. A file
// that comes later is a new one.
const saveTime = time.Minute

// A Rename is a peer's rename of a file that a program here had open, or its deletion.
type Rename struct {
	Old, New string // New is "" for a deletion

	retaken bool      // a later rename by a peer has given Old to another file
	hadLock bool      // its editor has had a lock file
	closed  time.Time // since when no program is known to have it; zero: one has
}

// Renamed notes a peer's rename of a file or directory, before the tree has it. inUse has the old paths of the files
// that programs had open.
func (l *List) Renamed(from, to string, inUse []string) {
	isMoved, isReached := folder.Below(from), folder.Below(to)
	for i, r := range l.renamed {
		if to != "" && isReached(r.Old) && l.Tree.Get(from+r.Old[len(to):]).Live() {
			l.renamed[i].retaken = true
		}
		if isMoved(r.New) {
			l.renamed[i].New, l.changed = to+r.New[len(from):], true
		}
	}
	l.renamed = slices.DeleteFunc(l.renamed, func(r Rename) bool { return r.Old == r.New || slices.Contains(inUse, r.Old) })
	for _, path := range inUse {
		l.renamed, l.changed = append(l.renamed, Rename{Old: path, New: to + path[len(from):]}), true
	}
	l.renamed = l.renamed[max(0, len(l.renamed)-maxListed):]
}

// Removed notes that a peer's deletion has removed a file that a program had open. to is its new name, or "".
func (l *List) Removed(path, to string) { l.Renamed(path, to, []string{path}) }

// wasTakenFrom reports whether a program may yet save a file at path, which a peer has renamed or deleted.
func (l *List) wasTakenFrom(path string) bool {
	return slices.ContainsFunc(l.renamed, func(r Rename) bool { return r.Old == path })
}

// takeSplit ends the renames whose old name exists again, and returns those for which this node has made it. A peer's
// file of that name counts as having replaced the program's, however it has come.
func (l *List) takeSplit() (split []Rename) {
	for _, r := range l.renamed {
		switch old := l.Tree.Get(r.Old); {
		case !old.Live():
			continue
		case old.Version.Origin().Node == l.Self && !r.retaken:
			split = append(split, r)
		case l.current(r.Old) == nil:
			swap := Swap{list: l, path: r.Old, next: l.replacing(r.Old, r.Old, nil, old, Use{})}
			info, err := l.Folder.Root.Lstat(r.Old)
			swap.Done(err == nil, info.Inode, info.CTime)
		}
		l.changed = true
	}
	l.renamed = slices.DeleteFunc(l.renamed, func(r Rename) bool { return l.Tree.Get(r.Old).Live() })
	return split
}

// lookAtRenamed ends the renames whose programs have gone. An editor that has removed its lock file has, unless it has
// saved first, or makes that again by the next look.
func (l *List) lookAtRenamed(now time.Time, isOpen func(path string) bool) {
	for i := range l.renamed {
		r := &l.renamed[i]
		locked := l.hasLockFile(r.Old) || r.New != "" && l.hasLockFile(r.New)
		switch r.hadLock = r.hadLock || locked; {
		case locked, r.New != "" && isOpen(r.New):
			r.closed = time.Time{}
		case r.closed.IsZero():
			r.closed = now
		}
	}
	before := len(l.renamed)
	l.renamed = slices.DeleteFunc(l.renamed, func(r Rename) bool {
		if r.closed.IsZero() || r.closed.Equal(now) {
			return false
		}
		return now.Sub(r.closed) > saveTime || r.hadLock && !l.exists(r.Old)
	})
	l.changed = l.changed || len(l.renamed) < before
}
