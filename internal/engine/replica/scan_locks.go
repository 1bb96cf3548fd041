package replica

import (
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A user's lock on a file must follow the file when it is renamed, even before the rename is published. This file
// detects those renames by inode during a scan (scan_path.go).

// followLocks lets a user's lock follow a rename: if the file at path has come from a locked path, it calls the
// function that OnRename has set. If the old name exists again, as after an editor's save, the lock stays there.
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

// noteSeen remembers the inode at path, so that a lock can follow a file that has no record yet.
func (sc *scanner) noteSeen(path string, info safefs.Info) {
	seen := folder.DiskOf(info)
	seen.CTime = info.CTime
	sc.own.Saw(path, seen)
}

// isRenamed reports whether the path from is gone, and its file, which the record was describes, is now at the path to.
// The content may have changed since.
func (sc *scanner) isRenamed(from, to string, was index.Disk) bool {
	return sc.matchRenamed(from, to, was) != samefile.No
}

// matchRenamed is like isRenamed, but returns how certain the match is. If the disk cannot prove that it is the same
// file, the result is Maybe only if the file looks as it did at from, and otherwise No.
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

// hasChildOf reports whether the directory at to contains an inode that is recorded in from. That tells a renamed
// directory from a new one that has reused the inode of a removed one.
//
// It also returns true where no check is needed: for other kinds, whose size and mtime have ruled out a reuse, and for
// a directory that is empty or has only unstorable entries, where a wrong match does no harm.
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
