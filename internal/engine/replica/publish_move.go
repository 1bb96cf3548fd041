package replica

import (
	"slices"

	"resonate/internal/engine/disk/renames"
	"resonate/internal/folder"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file has the conditions for publishing a rename as a move, which is one operation. publish_match.go explains the
// whole way of a rename.

// isMovable reports whether the disk and the tree still allow the rename p to be published as one move. The file may
// have been written since, but only if the file system proves that it is the same file, and not a new one with a reused
// inode.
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

// hasLeftName reports whether the file or directory of the rename p is still recorded and synced under its old name,
// and a pending change says that it is gone from there.
func (pb *publisher) hasLeftName(p *renames.Pair) bool {
	was := pb.catalog.CurrentDisk(p.From)
	synced := was.Inode == p.Inode && was.Kind == p.Kind && pb.tree.Kind(p.From) == p.Kind
	return synced && (pb.paths.foundGone(p.From) || pb.at(p.From).is(provisional))
}

// publishMove publishes a move as one operation. It returns false if locks are missing, or if the directory of the
// target is not published yet.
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

// mayMove reports whether the synced subtree at from may be moved to the path to in the tree. Neither path may contain
// the other, the target must be free, and no part of the subtree may be ignored there.
func (pb *publisher) mayMove(from, to string) bool {
	switch d := pb.catalog.CurrentDisk(from); {
	case folder.Below(from)(to), folder.Below(to)(from), !pb.allows(sendMove, from, to):
		return false
	case isGitPointer(to):
		// As a move, a git ref would overtake the objects that it refers to.
		return false
	case pb.catalog.CurrentDisk(to).Kind != 0 || pb.tree.Get(to).Live() || pb.tree.HasLive(to):
		return false
	case pb.scanner.ignoresPart(from, to, false), d.Kind == merkle.File && pb.metadata.ReplacesFormer(to, d.Inode):
		return false
	}
	return !pb.receivesAt(to)
}

// receivesAt reports whether incoming versions at or below to keep it from being the target of a move. These do not
// count, unless work on them has begun:
//
//   - Deletions. A peer that follows a move sends them, and the user may have renamed the file back since.
//   - Versions for the contents of a directory that this node has moved away from to, or from above it.
//   - A peer's versions that wait for a queued note. The peer has made the same move, and its note waits for
//     this node's move, so counting them would be a deadlock.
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
