package replica

import (
	"errors"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
)

// This file applies a peer's move with one rename.

// mayApplyWhole reports whether no hold, ignore rule or command sets a part of an operation apart.
func (r *Replica) mayApplyWhole(op *treeOp) bool {
	return r.allows(applyTreeOp, op.tops()...) && !r.ignoresPart(op.from, op.to, true) && (op.to == "" || !r.exposesIgnored(op.from, op.to))
}

var (
	errTargetTaken = errors.New("the new name is taken")
	errNotOnDisk   = errors.New("the old name, or the directory of the new one, is not on this disk")
)

// move renames op.from to op.to if that is free. Unpublished changes below it are published under their new names.
func (r *Replica) move(op *treeOp) error {
	rec := r.catalog.Record(op.from)
	dir := dirOf(op.to)
	switch {
	case folder.Below(op.from)(op.to), folder.Below(op.to)(op.from):
		return errTargetTaken
	case r.tree.Get(op.to).Live(), r.tree.HasLive(op.to), r.catalog.CurrentDisk(op.to).Kind != 0, r.at(op.to).is(unpublished):
		return errTargetTaken
	case r.movesInTreeOnly(op):
		r.moveInTree(op)
		return nil
	case rec == nil || rec.Disk().Kind != r.tree.Get(op.from).Kind || (dir != "" && r.catalog.CurrentDisk(dir).Kind != merkle.Dir):
		return errNotOnDisk
	case rec.Kind == merkle.File && (r.inOpenDatabase(op.from) || r.inOpenDatabase(op.to)): // SQLite finds them by name
		return beneath.ErrInUse
	}
	info, err := r.root.Lstat(op.from)
	if err != nil || folder.KindOf(info.Kind) != rec.Disk().Kind || info.Inode != rec.Disk().Inode {
		return errChangedHere
	}
	intent, err := r.intendTreeOp(op)
	if err != nil {
		return err
	}
	if r.ownWrites.Drop(op.from); r.tree.HasLive(op.from) { // a user may undo the move: those events must count
		r.ownWrites.DropBelow(op.from)
	}
	if rec.Disk().Kind != merkle.Dir {
		r.noteOwnWrite(op.to, rec.Disk())
	} else if op.rescanned = r.isLargeTree(op.from) && !r.folder.Carried; op.rescanned {
		r.ownWrites.AddMoved(op.to, rec.Inode)
	}
	inUse := r.filesInUse(op.from)
	if err := r.placer.ApplyMove(op.from, op.to, intent.Temp); err != nil {
		return err
	}
	r.editors.Renamed(op.from, op.to, inUse)
	r.relocate(op)
	r.noteOwnCtime(op.to, info)
	r.catalog.NoteStamps(intent.Entry.Version.Vector)
	r.noteNameChanged(op.from)
	r.noteNameChanged(op.to)
	r.scanMoved(op)
	// The event of a change of its attributes names the old path.
	if info, err := r.root.Lstat(op.to); err == nil && !r.attributesAsRecorded(op.to, info) {
		r.markForScan(op.to)
	}
	r.resume(op.from)
	r.resume(op.to)
	return nil
}

// notDoneAsOne logs why an operation is applied in parts, and returns false. The parts report their own problems.
func (r *Replica) notDoneAsOne(op *treeOp, cause error) bool {
	r.log.Debug("not applied as one operation", "from", op.from, "to", op.to, "cause", cause)
	return false
}

// scanMoved scans the unpublished changes of a moved subtree under their new names.
func (r *Replica) scanMoved(op *treeOp) {
	covers := folder.Below(op.from)
	var again []string
	for path := range r.paths.with(changedHere) {
		if covers(path) {
			again = append(again, path)
			r.paths.setChange(path, nil)
		}
	}
	for path := range r.paths.with(beingRead) {
		if covers(path) {
			again = append(again, path)
		}
	}
	for _, path := range again {
		r.markForScan(op.to + path[len(op.from):])
	}
}

// isCaseRename reports whether a move only changes the spelling of a name, on a file system that treats both spellings
// as one. A rename that must not replace anything would fail there: the file itself occupies the new name.
func (r *Replica) isCaseRename(op *treeOp) bool {
	var other *beneath.OtherSpelling
	_, err := r.root.Lstat(op.to)
	return r.shelf.Folds() && errors.As(err, &other) && other.Asked == op.to && other.Found == op.from
}

// movesInTreeOnly reports whether a peer's move is that of a file which is not downloaded, to a directory that is here.
func (r *Replica) movesInTreeOnly(op *treeOp) bool {
	if dir := dirOf(op.to); !r.isNotDownloaded(op.from) || dir != "" && r.catalog.CurrentDisk(dir).Kind != merkle.Dir {
		return false
	}
	_, errFrom := r.root.Lstat(op.from)
	_, errTo := r.root.Lstat(op.to)
	return folder.Absent(errFrom) && folder.Absent(errTo)
}

// moveInTree applies such a move.
func (r *Replica) moveInTree(op *treeOp) {
	r.relocate(op)
	r.resume(op.from)
	r.resume(op.to)
	r.fetchAbsent(op.to) // if it is needed under that name
}
