package replica

import (
	"errors"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file repeats a peer's move on this disk, with one rename. Package moves decides whether and when to do so,
// through receive_notes.go.

// mayApplyWhole reports whether a peer's move or deletion may be applied to the subtree as a whole. It may not if a
// part of the subtree is held, belongs to a command that may be undone, or is affected by ignore rules.
func (rc *receiver) mayApplyWhole(op *treeOp) bool {
	return rc.allows(applyTreeOp, op.tops()...) && !rc.scanner.ignoresPart(op.from, op.to, true) &&
		(op.to == "" || !rc.scanner.exposesIgnored(op.from, op.to))
}

var (
	errTargetTaken = errors.New("the new name is taken")
	errNotOnDisk   = errors.New("the old name, or the directory of the new one, is not on this disk")
)

// move renames op.from to op.to on disk and in the tree, unless op.to is taken. Unpublished local changes below op.from
// move along, and are published under their new names.
func (rc *receiver) move(op *treeOp) error {
	rec := rc.catalog.Record(op.from)
	dir := dirOf(op.to)
	switch {
	case folder.Below(op.from)(op.to), folder.Below(op.to)(op.from):
		return errTargetTaken
	case rc.tree.Get(op.to).Live(), rc.tree.HasLive(op.to), rc.catalog.CurrentDisk(op.to).Kind != 0, rc.at(op.to).is(unpublished):
		return errTargetTaken
	case rc.movesInTreeOnly(op):
		rc.publisher.relocate(op)
		rc.resume(op.from)
		rc.resume(op.to)
		rc.backlog.fetchAbsent(op.to) // The file may have to be on this disk under its new name.
		return nil
	case rec == nil || rec.Disk().Kind != rc.tree.Get(op.from).Kind || (dir != "" && rc.catalog.CurrentDisk(dir).Kind != merkle.Dir):
		return errNotOnDisk
	case rec.Kind == merkle.File && (rc.applier.inOpenDatabase(op.from) || rc.applier.inOpenDatabase(op.to)):
		// SQLite finds a journal by the name of its database, so neither may be renamed while the database is open.
		return safefs.ErrInUse
	}
	// The user may have replaced the source since the last scan. A file or directory with another inode must not move.
	info, err := rc.root.Lstat(op.from)
	if err != nil || folder.KindOf(info.Kind) != rec.Disk().Kind || info.Inode != rec.Disk().Inode {
		return errChangedHere
	}
	intent, err := rc.intendTreeOp(op)
	if err != nil {
		return err
	}
	// Forget this node's own writes at the old name. The user may rename it back, and those events must not be skipped.
	if rc.ownWrites.Drop(op.from); rc.tree.HasLive(op.from) {
		rc.ownWrites.DropBelow(op.from)
	}
	if rec.Disk().Kind != merkle.Dir {
		rc.applier.noteOwnWrite(op.to, rec.Disk())
	} else if op.rescanned = rc.isLargeTree(op.from) && !rc.events.Deferred(); op.rescanned {
		rc.ownWrites.AddMoved(op.to, rec.Inode)
	}
	inUse := rc.applier.filesInUse(op.from)
	if err := rc.placer.ApplyMove(op.from, op.to, intent.Temp); err != nil {
		return err
	}
	rc.editors.Renamed(op.from, op.to, inUse)
	rc.applier.dropSharedMemory(op.from, rc.tree.Get(op.from), nil)
	rc.publisher.relocate(op)
	rc.applier.noteOwnCtime(op.to, info)
	rc.catalog.NoteStamps(intent.Entry.Version.Vector)
	rc.applier.noteNameChanged(op.from)
	rc.applier.noteNameChanged(op.to)
	rc.scanMoved(op)
	// The user may have changed the attributes just before the rename. That event names the old path, and finds
	// nothing.
	if info, err := rc.root.Lstat(op.to); err == nil && !rc.scanner.attributesAsRecorded(op.to, info) {
		rc.markForScan(op.to)
	}
	rc.resume(op.from)
	rc.resume(op.to)
	return nil
}

// notDoneAsOne logs why a peer's move or recursive deletion has to be applied path by path, and returns false. It
// reports no problem, because each path reports its own.
func (rc *receiver) notDoneAsOne(op *treeOp, cause error) bool {
	rc.log.Debug("not applied as one operation", "from", op.from, "to", op.to, "cause", cause)
	return false
}

// scanMoved drops the pending changes below the old name of a move, and schedules scans of their new names. It does the
// same for the files that were being read.
func (rc *receiver) scanMoved(op *treeOp) {
	covers := folder.Below(op.from)
	var again []string
	for path := range rc.paths.with(changedHere) {
		if covers(path) {
			again = append(again, path)
			rc.paths.setChange(path, nil)
		}
	}
	for path := range rc.paths.with(beingRead) {
		if covers(path) {
			again = append(again, path)
		}
	}
	for _, path := range again {
		rc.markForScan(op.to + path[len(op.from):])
	}
}

// isCaseRename reports whether a move only changes the spelling of a name, on a file system that treats both spellings
// as one. A rename that must not replace anything would fail there: the file itself occupies the new name.
func (rc *receiver) isCaseRename(op *treeOp) bool {
	if !rc.unstorable.Folds() {
		return false
	}
	var other *safefs.OtherSpelling
	_, err := rc.root.Lstat(op.to)
	return errors.As(err, &other) && other.Asked == op.to && other.Found == op.from
}

// movesInTreeOnly reports whether a peer's move needs no rename on this disk: the file is not downloaded, neither name
// exists here, and the directory of the target does.
func (rc *receiver) movesInTreeOnly(op *treeOp) bool {
	if dir := dirOf(op.to); !rc.isNotDownloaded(op.from) || dir != "" && rc.catalog.CurrentDisk(dir).Kind != merkle.Dir {
		return false
	}
	_, errFrom := rc.root.Lstat(op.from)
	_, errTo := rc.root.Lstat(op.to)
	return folder.Absent(errFrom) && folder.Absent(errTo)
}
