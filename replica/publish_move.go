package replica

import (
	"slices"

	"resonate/folder"
	"resonate/internal/files/samefile"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/renames"
)

// This file has the conditions for publishing a rename as one operation.

// isMovable reports whether the disk and the tree still allow a pair to be published as a move. Its file may have been
// written to, if the disk proves that it is the same.
func (r *Replica) isMovable(p *renames.Pair) bool {
	now, err := r.root.Lstat(p.To)
	if err != nil || !r.hasLeftName(p) || now.Inode != p.Inode || !r.mayMove(p.From, p.To) {
		return false
	}
	was := r.catalog.CurrentDisk(p.From)
	alike := samefile.Alike(was, folder.DiskOf(now))
	if was.Kind == merkle.Dir {
		alike = r.hasChildOf(p.From, p.To, merkle.Dir)
	}
	return r.folder.Same(was, p.To, folder.DiskOf(now)).Or(alike) && r.checkMarker()
}

// hasLeftName reports whether the old name of a pair is synced, and waits to be published as deleted or replaced.
func (r *Replica) hasLeftName(p *renames.Pair) bool {
	was := r.catalog.CurrentDisk(p.From)
	synced := was.Inode == p.Inode && was.Kind == p.Kind && r.tree.Kind(p.From) == p.Kind
	return synced && (r.foundGone(p.From) || r.at(p.From).is(provisional))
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
// count: a peer has made the same move, and its note waits for this one. Nor do those that are meant for a directory
// which this node has moved away from there, or from above.
func (r *Replica) receivesAt(to string) bool {
	covers, earlier := folder.Below(to), slices.Collect(r.notes.Notes.FromAbove(to))
	return r.anyIncoming(func(in *incoming) bool {
		movedAway := func(n *reconcile.Note) bool {
			return n.By.Node == r.self && n.From != in.path && !n.SeenBy(in.theirs)
		}
		if !covers(in.path) || !in.underWay() && slices.ContainsFunc(earlier, movedAway) {
			return false
		}
		source, _ := r.notes.Awaited(in.path, in.theirs)
		return source == "" || len(in.from) == 0 || in.underWay()
	})
}
