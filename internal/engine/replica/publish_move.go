package replica

import (
	"slices"

	"resonate/internal/engine/disk/renames"
	"resonate/internal/folder"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file has the conditions for publishing a rename as one operation.

// isMovable reports whether the disk and the tree still allow a pair to be published as a move. Its file may have been
// written to, if the disk proves that it is the same.
func (pb *publisher) isMovable(p *renames.Pair) bool {
	now, err := pb.root.Lstat(p.To)
	if err != nil || !pb.hasLeftName(p) || now.Inode != p.Inode || !pb.mayMove(p.From, p.To) {
		return false
	}
	was := pb.catalog.CurrentDisk(p.From)
	alike := samefile.Alike(was, folder.DiskOf(now))
	if was.Kind == merkle.Dir {
		alike = pb.scanner.hasChildOf(p.From, p.To, merkle.Dir)
	}
	return pb.folder.Same(was, p.To, folder.DiskOf(now)).Or(alike)
}

// hasLeftName reports whether the old name of a pair is synced, and waits to be published as deleted or replaced.
func (pb *publisher) hasLeftName(p *renames.Pair) bool {
	was := pb.catalog.CurrentDisk(p.From)
	synced := was.Inode == p.Inode && was.Kind == p.Kind && pb.tree.Kind(p.From) == p.Kind
	return synced && (pb.paths.foundGone(p.From) || pb.at(p.From).is(provisional))
}

// publishMove publishes a move as one operation. It returns false if it lacks locks, or if the directory of its
// target is not published.
func (pb *publisher) publishMove(from, to string) bool {
	if pb.precedingDir(to) != "" || pb.belowFile(to) {
		return false
	}
	locks, ok := pb.admit(forMove, from, to)
	if !ok {
		return false
	}
	defer pb.publishLocks.EndUses(locks.uses)
	pb.commitMove(from, to, locks.token)
	return true
}

// mayMove reports whether what is synced at from can be moved to to in the tree.
func (pb *publisher) mayMove(from, to string) bool {
	switch d := pb.catalog.CurrentDisk(from); {
	case folder.Below(from)(to), folder.Below(to)(from), !pb.allows(sendMove, from, to):
		return false
	case isGitPointer(to): // it would pass its objects
		return false
	case pb.catalog.CurrentDisk(to).Kind != 0 || pb.tree.Get(to).Live() || pb.tree.HasLive(to):
		return false
	case pb.scanner.ignoresPart(from, to, false), d.Kind == merkle.File && pb.metadata.ReplacesFormer(to, d.Inode):
		return false
	}
	return !pb.receivesAt(to)
}

// receivesAt reports whether versions are on their way to the target of a move. Those that wait for a note do not
// count: a peer has made the same move, and its note waits for this one. Nor do those that are meant for a directory
// which this node has moved away from there, or from above, nor deletions: a peer that follows a move sends them, and
// the move may be taken back meanwhile.
func (pb *publisher) receivesAt(to string) bool {
	covers, earlier := folder.Below(to), slices.Collect(pb.notes.Notes.FromAbove(to))
	return pb.paths.anyIncoming(func(in *incoming) bool {
		movedAway := func(n *reconcile.MoveNote) bool {
			return n.By.Node == pb.self && n.From != in.path && !n.SeenBy(in.theirs)
		}
		if !covers(in.path) || !in.inProgress() && (!in.theirs.Live() || slices.ContainsFunc(earlier, movedAway)) {
			return false
		}
		source, _ := pb.notes.Awaited(in.path, in.theirs)
		return source == "" || len(in.from) == 0 || in.inProgress()
	})
}
