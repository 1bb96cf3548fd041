package replica

import (
	"slices"

	"resonate/folder"
	"resonate/merkle"
)

// A shortcut handles many paths at once, and so skips steps that some features depend on. restrains knows all of these
// features. Each shortcut names those that it tolerates, so a new one forbids all shortcuts until somebody decides.

// A restraint is a reason to handle paths one by one, or a set of them.
type restraint uint16

const (
	inCommand    restraint = 1 << iota // a command changes the path under a lock
	undoable                           // a command at or below the path may still be undone
	fenced                             // the path was changed under a program's lock that is lost
	heldBelow                          // a change at or below the path is held
	lockAwaits                         // the mount or a command waits for each changed path under its lock
	unclean                            // the machine has crashed, and the folder is not judged yet
	versionsLost                       // this node may have lost versions, by a crash or a restore
	receiveOnly
	onDemand
	foldsNames
	keepsOwners
	switchedOff // by a test

	ofThisNode = receiveOnly | onDemand | foldsNames | keepsOwners // these never change
	recovering = unclean | versionsLost
)

// A shortcut is the set of restraints that it tolerates.
type shortcut restraint

// The shortcuts. A move as one operation also decides where a peer's edit goes, so it cannot be switched off.
const (
	sendMove         = shortcut(ofThisNode | recovering | lockAwaits | switchedOff)
	applyTreeOp      = shortcut(ofThisNode | recovering | lockAwaits | inCommand | fenced | switchedOff)
	bundleMoved      = shortcut(ofThisNode | lockAwaits | heldBelow)
	moveFromUsedName = shortcut(keepsOwners | foldsNames | lockAwaits | switchedOff)
	missWhole        = shortcut(keepsOwners | foldsNames)
	readWhole        = shortcut(ofThisNode | unclean | heldBelow | fenced)
	publishWhole     = shortcut(ofThisNode&^receiveOnly | recovering | heldBelow | fenced)
	adoptEqual       = shortcut(ofThisNode&^receiveOnly | heldBelow)
	stageDir         = shortcut(ofThisNode&^onDemand | recovering | lockAwaits | inCommand | undoable | fenced | heldBelow)
	groupAside       = shortcut(ofThisNode&^keepsOwners | recovering | lockAwaits | inCommand | heldBelow)
	groupInPlace     = shortcut(receiveOnly | lockAwaits | heldBelow)
)

// allows reports whether nothing forbids a shortcut at some paths.
func (r *Replica) allows(s shortcut, paths ...string) bool {
	for one := restraint(1); one <= switchedOff; one <<= 1 {
		if restraint(s)&one == 0 && r.restrains(one, paths) {
			return false
		}
	}
	return true
}

// restrains reports whether one restraint applies at any of paths.
func (r *Replica) restrains(one restraint, paths []string) bool {
	switch one {
	case inCommand:
		return slices.ContainsFunc(paths, r.batches.Covers)
	case undoable:
		return r.rollback.CoversBelow(paths...)
	case fenced:
		return slices.ContainsFunc(paths, r.mountLocks.Withholds)
	case heldBelow:
		return r.paths.count(onHold) > 0 && r.paths.any(onHold, folder.Below(paths...))
	case lockAwaits:
		return r.anyProgramLock()
	case unclean:
		return r.unclean
	case versionsLost:
		return r.lineage.Saved() != nil || r.judgesBackup()
	case receiveOnly:
		return r.o.Mode == Receive
	case onDemand:
		return r.o.Lazy
	case foldsNames:
		return r.shelf.Folds()
	case keepsOwners:
		return r.o.KeepOwner
	}
	return r.o.NoShortcuts
}

// largeTree is the number of files from which a directory is worth measures that have a fixed cost.
const largeTree = 256

// anyProgramLock reports whether a mount or a command holds a lock. These wait for each path that is changed under
// them.
func (r *Replica) anyProgramLock() bool {
	return r.mountLocks.Any() || r.batches.Len()+r.rollback.Len() > 0
}

// isLargeTree reports whether path is a synced directory with many files below it.
func (r *Replica) isLargeTree(path string) bool {
	return r.catalog.CurrentDisk(path).Kind == merkle.Dir && r.tree.Below(path).Files >= largeTree
}

// judgesBackup reports whether each path that the scan finds has to be judged.
func (r *Replica) judgesBackup() bool {
	return r.backups.Mismatch.Kind != 0 && !(r.backups.Mismatch.Scanned && r.catalog.Scanned())
}
