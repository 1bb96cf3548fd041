package replica

import (
	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/renames"
)

// movedTo publishes a move if the inode at path has gone from another path, or lets it wait (publish_movewait.go). What
// is below it is scanned separately.
func (r *Replica) movedTo(path string, info beneath.Info) {
	from, ok := r.origins.Of(info.Inode)
	if !ok || !r.foundGone(from) || r.moves.Includes(from, path) || r.splitMoves.Includes(from, path) {
		return
	}
	gone := r.at(from).change
	m := &renames.Move{From: from, To: path, Scan: gone.scan || gone.early, Edited: isEdited(r.catalog.CurrentDisk(from), info)}
	if r.at(path).change != nil || !r.hasMoved(from, path, m.Scan && m.Edited && r.review.Open()) { // info may be stale
		if info.Kind == beneath.Dir && r.ignoresPart(from, path, false) && r.hasChildOf(from, path, merkle.Dir) {
			r.noteMoveInParts(from, path)
		}
		return
	}
	waits := m.Scan || r.moves.Covers(from) || r.moves.Covers(path) || !r.publishAtOnce(m)
	if waits && !r.leftWithSelection(from) {
		r.moves.Add(m)
	}
}

// leftWithSelection reports whether a path has gone with a directory that is only partly selected, and so cannot move
// as a whole. It is published together with the new directory, by which the peers' selections recognise the rename.
func (r *Replica) leftWithSelection(path string) bool {
	for dir := dirOf(path); r.foundGone(dir) && r.moves.Leaving(dir) == nil; dir = dirOf(dir) {
		if r.rules.Selection().Names(dir) {
			return true
		}
	}
	return false
}

// publishAtOnce publishes a move that was just found, unless it has to wait.
func (r *Replica) publishAtOnce(m *renames.Move) bool {
	if r.moves.Len() == 0 { // otherwise they are published for all moves together
		r.publishParents(m)
	}
	return r.changeBefore(m) == "" && !r.own.DelaysMove(m.To, r.locksUnavailable()) && r.publishMove(m.From, m.To)
}

// isEdited reports whether a file or symlink has another size or mtime than its record.
func isEdited(d index.Disk, info beneath.Info) bool {
	return d.Kind != merkle.Dir && (d.Size != info.Size || d.MTime != info.MTime)
}

// hasMoved reports whether the synced file or directory at from is now at to. With orEdited, a file may have been
// written to, if its birth time proves that it is the same.
func (r *Replica) hasMoved(from, to string, orEdited bool) bool {
	now, err := r.root.Lstat(to)
	if err != nil || !r.movable(from, to, now) {
		return false
	}
	return !isEdited(r.catalog.CurrentDisk(from), now) || orEdited && r.bornBefore(to, from)
}

// publishMove publishes a move as one operation. It returns false if it lacks locks, or if the directory of its
// target is not published.
func (r *Replica) publishMove(from, to string) bool {
	if r.precedingDir(to) != "" || r.belowFile(to) {
		return false
	}
	locks, ok := r.admit(forMove, from, to)
	if !ok {
		return false
	}
	defer r.permits.EndUses(locks.uses)
	r.commitMove(from, to, locks.token)
	return true
}

// takeChanges removes the unpublished changes at and below a path, and returns them.
func (r *Replica) takeChanges(path string) map[string]*change {
	taken := make(map[string]*change)
	take := func(at string) {
		if c := r.at(at).change; c != nil {
			taken[at] = c
			r.paths.setChange(at, nil)
		}
	}
	// Thousands of moves must not each walk all changes. scanTargets sees to the paths that the tree lacks.
	if r.foundGone(path) && (r.moves.Leaving(path) != nil || r.catalog.CurrentDisk(path).Kind != merkle.Dir) {
		take(path)
		for at := range r.tree.PathsBelow(path) {
			take(at)
		}
		return taken
	}
	covers := folder.Below(path)
	for at := range r.paths.with(changedHere) {
		if covers(at) {
			take(at)
		}
	}
	return taken
}

// movable reports whether info, found at to, is the synced file or directory that has gone from from.
func (r *Replica) movable(from, to string, info beneath.Info) bool {
	c, e, d := r.at(from).change, r.tree.Get(from), r.catalog.CurrentDisk(from)
	switch {
	case c == nil || c.attrs != nil || !e.Live():
		return false
	case d.Kind != folder.KindOf(info.Kind) || d.Kind != e.Kind || d.Inode != info.Inode:
		return false
	}
	return r.mayMove(from, to) && (r.hasChildOf(from, to, d.Kind) || r.bornBefore(to, from)) && r.checkMarker()
}

// mayMove reports whether what is synced at from can be moved to to in the tree.
func (r *Replica) mayMove(from, to string) bool {
	switch d := r.catalog.CurrentDisk(from); {
	case folder.Below(from)(to), folder.Below(to)(from), !r.allows(sendMove, from, to):
		return false
	case isGitPointer(to): // it would pass its objects
		return false
	case r.catalog.CurrentDisk(to).Kind != 0 || r.tree.Get(to).Live() || r.tree.HasLive(to):
		return false
	case r.ignoresPart(from, to, false), d.Kind == merkle.File && r.metadata.ReplacesFormer(to, d.Inode):
		return false
	}
	return !r.receivesAt(to)
}

// receivesAt reports whether versions are on their way to the target of a move. Those that wait for a note do not
// count: a peer has made the same move, and its note waits for this one.
func (r *Replica) receivesAt(to string) bool {
	covers := folder.Below(to)
	return r.anyIncoming(func(in *incoming) bool {
		if !covers(in.path) {
			return false
		}
		source, _ := r.notes.Awaited(in.path, in.theirs)
		return source == "" || len(in.from) == 0 || in.underWay()
	})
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
