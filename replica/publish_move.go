package replica

import (
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
)

// movedTo publishes a move if the inode at path has gone from another path. What is below it is scanned separately.
func (r *Replica) movedTo(path string, info beneath.Info) {
	from, ok := r.origins.Of(info.Inode)
	if !ok || r.awaitsOwnLock(from) || r.awaitsOwnLock(path) { // it moved with its directory
		return
	}
	if !r.hasMoved(from, path) { // info may be stale
		return
	}
	// The target directory may be among these changes.
	r.publishChanges(reconcile.Go, func(c *change) bool { return c.attrs != nil && c.set == nil && !r.isDestructive(c) })
	if !r.own.DelaysMove(from, path, r.locksUnavailable()) && !r.publishMove(from, path) {
		r.askMove(from, path, time.Now())
	}
}

// hasMoved reports whether the synced file or directory at from is now at to.
func (r *Replica) hasMoved(from, to string) bool {
	now, err := r.root.Lstat(to)
	return err == nil && r.movable(from, to, now)
}

// publishMove publishes a move as one operation. It returns false if it or its target directory waits for locks.
func (r *Replica) publishMove(from, to string) bool {
	if r.precedingDir(to) != "" || r.belowFile(to) {
		return false
	}
	token, uses, ok := r.admitMove(from, to, time.Now())
	if !ok {
		return false
	}
	defer r.permits.EndUses(uses)
	if token == (merkle.Token{}) {
		r.noteUnlockedMove(from, to)
	}
	r.commitMove(from, to, token)
	return true
}

// publishLateMove publishes a move that has waited for its locks, and rescans the changes found at its target. It
// reports whether the move still lacks a lock.
func (r *Replica) publishLateMove(from, to string) (waits bool) {
	found := r.takeChanges(to)
	if moved := r.hasMoved(from, to); !moved || !r.publishMove(from, to) {
		r.giveChanges(found)
		return moved
	}
	covers := folder.Below(to)
	for path, h := range r.paths.hashings() {
		if covers(path) && folder.SameDisk(r.catalog.CurrentDisk(path), h.info) {
			r.dropHashing(path)
			wasRead(h.waiting)
		}
	}
	for path := range found {
		r.scanPath(path, false)
	}
	return false
}

// takeChanges removes the unpublished changes at and below a path, and returns them.
func (r *Replica) takeChanges(path string) map[string]*change {
	covers, taken := folder.Below(path), make(map[string]*change)
	for at, c := range r.paths.changes() {
		if covers(at) {
			taken[at] = c
			r.paths.setChange(at, nil)
		}
	}
	return taken
}

// giveChanges undoes takeChanges.
func (r *Replica) giveChanges(taken map[string]*change) {
	for path, c := range taken {
		r.paths.setChange(path, c)
	}
}

// movable reports whether info, found at to, is the synced file or directory that has gone from from.
func (r *Replica) movable(from, to string, info beneath.Info) bool {
	c, e, d := r.at(from).change, r.tree.Get(from), r.catalog.CurrentDisk(from)
	switch {
	case c == nil || c.attrs != nil || !e.Live() || folder.Below(from)(to) || folder.Below(to)(from):
		return false
	case r.batches.Covers(from) || r.batches.Covers(to): // that would be an operation of its own
		return false
	case r.rollback.Covers(from) || r.rollback.Covers(to): // its batch begins a moment later
		return false
	case isGitPointer(to): // it would pass its objects
		return false
	case r.mountLocks.Withholds(from) || r.mountLocks.Withholds(to):
		return false
	case d.Kind != folder.KindOf(info.Kind) || d.Kind != e.Kind || d.Inode != info.Inode:
		return false
	case d.Kind != merkle.Dir && (d.Size != info.Size || d.MTime != info.MTime):
		return false
	case r.catalog.CurrentDisk(to).Kind != 0 || r.tree.Get(to).Live() || r.tree.HasLive(to):
		return false
	case r.ignoresPart(from, to, false), d.Kind == merkle.File && r.metadata.ReplacesFormer(to, d.Inode):
		return false
	}
	covers := folder.Below(from, to)
	return !r.paths.any(inbound, covers) && !r.paths.any(onHold, covers) && r.at(to).change == nil && r.hasChildOf(from, to, d.Kind) &&
		r.checkMarker()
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
