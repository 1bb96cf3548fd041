package replica

import (
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file finds the renames that a user's lock has to follow.

// followLocks is called with each path that is found. It reports a rename that takes a lock along. If the old name is
// in use again, as after an editor's save, the lock stays there.
func (sc *scanner) followLocks(path string, info safefs.Info) {
	if !sc.own.Any() || sc.renamedHere == nil {
		return
	}
	for _, t := range sc.own.Traces(info.Inode, sc.catalog.CurrentDisk) {
		if t.Path != path && sc.isRenamed(t.Path, path, t.Disk) {
			sc.renamedHere(t.Path, path)
		}
	}
	sc.noteSeen(path, info)
}

// noteSeen remembers what is at a path, so that a lock can follow it before it has a record.
func (sc *scanner) noteSeen(path string, info safefs.Info) {
	seen := folder.DiskOf(info)
	seen.CTime = info.CTime
	sc.own.Saw(path, seen)
}

// isRenamed reports whether nothing is at from, and what was there is at to. Its content may have changed since.
func (sc *scanner) isRenamed(from, to string, was index.Disk) bool {
	return sc.matchRenamed(from, to, was) != samefile.No
}

// matchRenamed is isRenamed with its certainty. Maybe is left only for what looks as it did at from.
func (sc *scanner) matchRenamed(from, to string, was index.Disk) samefile.Match {
	if _, err := sc.root.Lstat(from); !folder.Absent(err) {
		return samefile.No
	}
	info, err := sc.root.Lstat(to)
	if err != nil {
		return samefile.No
	}
	now := folder.DiskOf(info)
	alike := samefile.Alike(was, now)
	if was.Kind == merkle.Dir {
		alike = sc.hasChildOf(from, to, merkle.Dir)
	}
	if match := sc.folder.Same(was, to, now); match.Or(alike) {
		return match
	}
	return samefile.No
}

// hasChildOf reports whether the directory at to holds something that was recorded in from. A new directory may reuse
// the inode of a removed one. For other kinds, size and mtime have already ruled that out. An empty one loses nothing
// by it, nor does one whose entries are all unstorable.
func (sc *scanner) hasChildOf(from, to string, kind merkle.Kind) bool {
	if kind != merkle.Dir || !sc.tree.HasLive(from) {
		return true
	}
	offDisk, others := false, false
	for name, e := range sc.tree.Children(from) {
		path := merkle.Join(from, name)
		if sc.isUnstorable(path) {
			offDisk = true
			continue
		}
		d := sc.catalog.CurrentDisk(path)
		if others = others || e.Live(); d.Kind == 0 {
			continue
		}
		if info, err := sc.root.Lstat(merkle.Join(to, name)); err == nil && info.Inode == d.Inode {
			return true
		}
	}
	return offDisk && !others
}
