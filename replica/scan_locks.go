package replica

import (
	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/internal/files/samefile"
	"resonate/merkle"
)

// followLocks is called with each path that is found. It reports a rename that takes a lock along. If the old name is
// in use again, as after an editor's save, the lock stays there.
func (r *Replica) followLocks(path string, info beneath.Info) {
	if !r.own.Any() || r.renamedHere == nil {
		return
	}
	for _, t := range r.own.Traces(info.Inode, r.catalog.CurrentDisk) {
		if t.Path != path && r.isRenamed(t.Path, path, t.Disk) {
			r.renamedHere(t.Path, path)
		}
	}
	r.noteSeen(path, info)
}

// noteSeen remembers what is at a path, so that a lock can follow it before it has a record.
func (r *Replica) noteSeen(path string, info beneath.Info) {
	seen := folder.DiskOf(info)
	seen.CTime = info.CTime
	r.own.Saw(path, seen)
}

// isRenamed reports whether nothing is at from, and what was there is at to. Its content may have changed since.
func (r *Replica) isRenamed(from, to string, was index.Disk) bool {
	return r.matchRenamed(from, to, was) != samefile.No
}

// matchRenamed is isRenamed with its certainty. Maybe is left only for what looks as it did at from.
func (r *Replica) matchRenamed(from, to string, was index.Disk) samefile.Match {
	if _, err := r.root.Lstat(from); !folder.Absent(err) {
		return samefile.No
	}
	info, err := r.root.Lstat(to)
	if err != nil {
		return samefile.No
	}
	now := folder.DiskOf(info)
	alike := samefile.Alike(was, now)
	if was.Kind == merkle.Dir {
		alike = r.hasChildOf(from, to, merkle.Dir)
	}
	if match := r.folder.Same(was, to, now); match.Or(alike) {
		return match
	}
	return samefile.No
}

// hasChildOf reports whether the directory at to holds something that was recorded in from. A new directory may reuse
// the inode of a removed one. For other kinds, size and mtime have already ruled that out. An empty one loses nothing
// by it, nor does one whose entries are all shelved.
func (r *Replica) hasChildOf(from, to string, kind merkle.Kind) bool {
	if kind != merkle.Dir || !r.tree.HasLive(from) {
		return true
	}
	shelved, others := false, false
	for name, e := range r.tree.Children(from) {
		path := merkle.Join(from, name)
		if r.isShelved(path) {
			shelved = true
			continue
		}
		d := r.catalog.CurrentDisk(path)
		if others = others || e.Live(); d.Kind == 0 {
			continue
		}
		if info, err := r.root.Lstat(merkle.Join(to, name)); err == nil && info.Inode == d.Inode {
			return true
		}
	}
	return shelved && !others
}
