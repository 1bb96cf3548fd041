package replica

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/disk/renames"
	"resonate/internal/engine/lock/publishlock"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file undoes a local rename if another node holds a lock on any part of what was renamed. Otherwise the holder's
// saves would bring the file back under its old name, and there would be two documents. This node learns of the lock in
// one of three ways:
//
//   - The lock for the whole move is refused (UndoMove).
//   - The rename is published in parts, and the lock for a deletion is refused (UndoRenames).
//   - The move was published without a lock, and the holder's version of the old name arrives (takeBackMoves).
//
// publish_refused.go handles the other changes that a lock blocks.

// UndoMove implements publishlock.Host. A move is also undone if it would take a lock of this node to a locked name.
func (h publishLocksHost) UndoMove(from, to string, b *locking.Claim) {
	pb := h.pb
	if b.Session.Node == locking.NodeID(pb.self) || len(b.Scopes) == 0 {
		return
	}
	blocked := b.Scopes[0].Overlaps(locking.Scope{Kind: locking.Tree, Path: from}) || pb.own.Watches(from)
	if blocked && pb.isCertainlyRenamed(from, to) {
		pb.moveBack(from, to, b)
	}
}

// UndoRenames implements publishlock.Host.
func (h publishLocksHost) UndoRenames(paths map[string]bool, b *locking.Claim) (undone bool) {
	pb := h.pb
	blocked := make(map[string]bool)
	for path := range paths {
		if !pb.paths.foundGone(path) || !b.Scopes[0].Overlaps(onePath(path)) {
			continue
		}
		for at := path; at != "" && !blocked[at]; at = dirOf(at) {
			blocked[at] = true
		}
	}
	byOldName := func(a, b *renames.Pair) int { return strings.Compare(a.From, b.From) }
	// Directories come first in this order, and take their contents back with them.
	for _, p := range slices.SortedFunc(slices.Values(pb.renames.Pairs()), byOldName) {
		if blocked[p.From] && pb.mayMoveBack(p) && pb.moveBack(p.From, p.To, b) {
			undone = true
		}
	}
	return undone
}

// isCertainlyRenamed is a stricter scanner.isRenamed, for callers that undo the rename. If the file system's timestamps
// are coarse, a new file that reuses the inode within one tick looks like the old file, and must not be renamed. So in
// that case the contents are compared.
func (pb *publisher) isCertainlyRenamed(from, to string) bool {
	was := pb.catalog.CurrentDisk(from)
	ambiguous := was.Kind != merkle.Dir && pb.tick.IsCoarse() && pb.tick.Within(was.Checked, was.MTime)
	match := pb.scanner.matchRenamed(from, to, was)
	if match == samefile.Maybe && ambiguous {
		return pb.hasContentOf(to, pb.tree.Get(from))
	}
	return match != samefile.No
}

// hasContentOf reads the file at path, and reports whether it has the content of e, which may be nil.
func (pb *publisher) hasContentOf(path string, e *merkle.Entry) bool {
	if !e.Live() || e.Kind != merkle.File {
		return false
	}
	content, _, err := pb.folder.ContentOf(path, nil)
	return err == nil && content == e.Content
}

// mayMoveBack reports whether a rename can be undone. A file that has replaced a synced file stays, because moving it
// back would delete that name. A file with hard links stays too, because it may have had both names before.
func (pb *publisher) mayMoveBack(p *renames.Pair) bool {
	e, there := pb.tree.Get(p.From), pb.catalog.CurrentDisk(p.To)
	oneName := p.Kind == merkle.Dir || e.Live() && e.Link.IsZero()
	replaces := there.Kind != 0 && there.Kind != merkle.Dir && there.Inode != p.Inode
	return oneName && !replaces && pb.isCertainlyRenamed(p.From, p.To)
}

// moveBack undoes the rename of from to to, which the lock b forbids, and reports whether it could.
func (pb *publisher) moveBack(from, to string, b *locking.Claim) bool {
	if err := pb.renameBack(from, to); err != nil {
		pb.log.Debug("cannot undo a rename", "path", from, "name", to, "cause", err)
		return false
	}
	pb.finishUndo(from, to, publishlock.LockedBy(b), publishlock.RemedyFor(b))
	return true
}

// renameBack renames the path to to the path from. It first creates the directory of from again, if that was removed.
func (pb *publisher) renameBack(from, to string) error {
	if dir := dirOf(from); dir != "" && pb.folder.DiskAt(dir).Kind == 0 {
		mode := uint32(0o755)
		if e := pb.tree.Get(dir); e.IsDir() {
			mode = e.Mode | 0o700
		}
		if err := pb.placer.Direct.AddDirs("aside.mkdir", dir, mode); err != nil {
			return err
		}
	}
	return pb.placer.Rename("aside.back", to, from)
}

// finishUndo logs and audits that a rename was undone. It drops the pending changes below both names and schedules
// their scans, so that the user's edits under the new name are found again under the old one.
func (pb *publisher) finishUndo(from, to, cause, remedy string) {
	pb.log.Warn("renamed here while another node holds a lock on it: undone", "path", from, "name", to, "cause", cause, "remedy", remedy)
	rec := auditlog.RecordOf(audit.Conflict, from, cmp.Or(pb.tree.Get(from), new(merkle.Entry)))
	rec.Cause = cause
	pb.audit.Add(rec)
	inSource, inTarget := folder.Below(from), folder.Below(to)
	for path := range pb.paths.with(changedHere) {
		// The path may have been created after the rename, so that the old name has no change for it.
		if inTarget(path) {
			pb.markForScan(from + path[len(to):])
		} else if !inSource(path) {
			continue
		}
		pb.paths.setChange(path, nil)
		pb.markForScan(path)
	}
	pb.markForScan(to) // Parts of the new name may be published already, and must now be deleted.
}

// takeBackDelay is how long the undoing of a move that was published without a lock waits after the lock's holder has
// last announced a file under the old name.
const takeBackDelay = 500 * time.Millisecond

// takeBackMoves undoes the moves that were published without a lock, and that a lock's holder has not followed. It
// waits until the holder's files have arrived under their old names, and then moves the rest back beside them.
func (pb *publisher) takeBackMoves(now time.Time) {
	since := pb.backlog.unlockedMoves.KeptSince()
	switch {
	case since.IsZero():
		return
	case now.Sub(since) < takeBackDelay || pb.backlog.busy(comparing|reconcile.Receiving):
		pb.loop.WakeIn(takeBackDelay)
		return
	}
	for _, m := range pb.backlog.unlockedMoves.TakeKept() {
		from, to := m[0], m[1]
		if kind := pb.folder.DiskAt(to).Kind; kind == 0 || kind != pb.folder.DiskAt(from).Kind || folder.Below(from)(to) || folder.Below(to)(from) {
			continue
		}
		if err := pb.mergeBack(from, to); err != nil {
			pb.log.Warn("a rename of what another node had locked was only partly undone", "path", from, "name", to, "cause", err,
				"remedy", "move the rest by hand")
		}
		pb.finishUndo(from, to, "it was renamed without a lock, while another node had locked it", "rename it again when it is free")
		pb.scanner.startScan(dirOf(from), false)
	}
}

// mergeBack undoes a move: it moves the file or directory at to back to from, where the files of a lock's holder
// already are. If a file exists under both names, the one at to goes to the history if the two are equal, and otherwise
// becomes a conflict copy.
func (pb *publisher) mergeBack(from, to string) error {
	kept, moved := pb.folder.DiskAt(from), pb.folder.DiskAt(to)
	switch {
	case kept.Kind == 0 && !pb.tree.Get(from).Live():
		return pb.renameBack(from, to)
	case kept.Kind == merkle.Dir && moved.Kind == merkle.Dir:
		entries, err := pb.root.ReadDir(to)
		for _, e := range entries {
			err = errors.Join(err, pb.mergeBack(merkle.Join(from, e.Name), merkle.Join(to, e.Name)))
		}
		if err != nil {
			return err
		}
		return pb.placer.RemoveEmpty("aside.rmdir", to)
	case pb.isCopyOf(to, from):
		pb.paths.mark(to, approved) // This deletion must not count towards a burst.
		return pb.placer.ToHistory(to)
	}
	return pb.renameBack(reconcile.OwnCopyPath(from, pb.self, pb.catalog.Stamps.Spend()), to)
}

// isCopyOf reports whether the file at path is unchanged since it was synced, and has the synced content of other.
func (pb *publisher) isCopyOf(path, other string) bool {
	e, original := pb.tree.Get(path), pb.tree.Get(other)
	info, err := pb.root.Lstat(path)
	return err == nil && info.Kind != safefs.Dir && folder.SameDisk(pb.catalog.CurrentDisk(path), info) && !pb.at(path).is(unpublished) &&
		e.Live() && original.Live() && merkle.SameContent(e, original)
}
