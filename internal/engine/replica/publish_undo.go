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

// A rename made here is undone if another node holds a lock on any part of what was renamed. Otherwise the locked file
// would come back from a peer under its old name, and there would be two documents. This node finds that out in one of
// three ways: the lock of the whole move is refused; the move is published in parts, and a deletion is refused; or it
// was published without a lock, and the holder's version of the old name arrives.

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
	for _, p := range slices.SortedFunc(slices.Values(pb.renames.Pairs()), byOldName) { // a directory takes its contents along
		if blocked[p.From] && pb.mayMoveBack(p) && pb.moveBack(p.From, p.To, b) {
			undone = true
		}
	}
	return undone
}

// isCertainlyRenamed is isRenamed for a caller that undoes the rename. On a coarse clock, a new file that has reused
// the inode within the tick has the same times, and must keep its name. So the content decides there.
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

// mayMoveBack reports whether a rename can be undone. A file that has replaced a synced one stays: without it, that
// name would be deleted. So does a hard link, which may always have had both names.
func (pb *publisher) mayMoveBack(p *renames.Pair) bool {
	e, there := pb.tree.Get(p.From), pb.catalog.CurrentDisk(p.To)
	oneName := p.Kind == merkle.Dir || e.Live() && e.Link.IsZero()
	replaces := there.Kind != 0 && there.Kind != merkle.Dir && there.Inode != p.Inode
	return oneName && !replaces && pb.isCertainlyRenamed(p.From, p.To)
}

// moveBack renames to back to from, and reports success. What was changed there meanwhile is then found as usual.
func (pb *publisher) moveBack(from, to string, b *locking.Claim) bool {
	if err := pb.renameBack(from, to); err != nil {
		pb.log.Debug("cannot undo a rename", "path", from, "name", to, "cause", err)
		return false
	}
	pb.finishUndo(from, to, publishlock.LockedBy(b), publishlock.RemedyFor(b))
	return true
}

// renameBack renames to to from, whose directory may have been removed meanwhile.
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

// finishUndo reports that a rename was undone, and scans both names.
func (pb *publisher) finishUndo(from, to, cause, remedy string) {
	pb.log.Warn("renamed here while another node holds a lock on it: undone", "path", from, "name", to, "cause", cause, "remedy", remedy)
	rec := auditlog.RecordOf(audit.Conflict, from, cmp.Or(pb.tree.Get(from), new(merkle.Entry)))
	rec.Cause = cause
	pb.audit.Add(rec)
	inSource, inTarget := folder.Below(from), folder.Below(to)
	for path := range pb.paths.with(changedHere) {
		if inTarget(path) { // it may be new
			pb.markForScan(from + path[len(to):])
		} else if !inSource(path) {
			continue
		}
		pb.paths.setChange(path, nil)
		pb.markForScan(path)
	}
	pb.markForScan(to) // parts of it may be published
}

// takeBackDelay is how long no further kept file must have been announced before a rename is taken back.
const takeBackDelay = 500 * time.Millisecond

// takeBackMoves undoes the moves that were published without a lock, once the files that a holder has kept are back.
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

// mergeBack moves what is at to back to from, where the holder's files are. Of a file that both have, the one at to
// goes to the history if they are equal, and otherwise becomes a conflict copy.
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
		pb.paths.mark(to, approved) // its deletion is no part of a burst
		return pb.placer.ToHistory(to)
	}
	return pb.renameBack(reconcile.OwnCopyPath(from, pb.self, pb.catalog.Stamps.Spend()), to)
}

// isCopyOf reports whether the file at path is as it was synced, and has the synced content of another path.
func (pb *publisher) isCopyOf(path, other string) bool {
	e, original := pb.tree.Get(path), pb.tree.Get(other)
	info, err := pb.root.Lstat(path)
	return err == nil && info.Kind != safefs.Dir && folder.SameDisk(pb.catalog.CurrentDisk(path), info) && !pb.at(path).is(unpublished) &&
		e.Live() && original.Live() && merkle.SameContent(e, original)
}
