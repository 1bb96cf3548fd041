package replica

import (
	"slices"

	"resonate/internal/folder"
	"resonate/merkle"
)

// A shortcut handles many paths at once, and so skips steps that some features depend on. restrains knows all of these
// features. Each shortcut names those that it tolerates, so a new one forbids all shortcuts until somebody decides.

// An exclusion is a reason to handle paths one by one, or a set of them.
type exclusion uint16

const (
	inCommand    exclusion = 1 << iota // a command changes the path under a lock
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

// A fastPath is the set of restraints that it tolerates.
type fastPath exclusion

// The shortcuts. A move as one operation also decides where a peer's edit goes, so it cannot be switched off.
const (
	sendMove         = fastPath(ofThisNode | recovering | lockAwaits | switchedOff)
	sendCreation     = sendMove | fastPath(heldBelow|inCommand)
	applyTreeOp      = fastPath(ofThisNode | recovering | lockAwaits | inCommand | fenced | switchedOff)
	bundleMoved      = fastPath(ofThisNode | lockAwaits | heldBelow)
	moveFromUsedName = fastPath(keepsOwners | foldsNames | lockAwaits | switchedOff)
	missWhole        = fastPath(keepsOwners | foldsNames)
	readWhole        = fastPath(ofThisNode | unclean | heldBelow | fenced)
	publishWhole     = fastPath(ofThisNode&^receiveOnly | recovering | heldBelow | fenced)
	adoptEqual       = fastPath(ofThisNode&^receiveOnly | heldBelow)
	stageDir         = fastPath(ofThisNode&^onDemand | recovering | lockAwaits | inCommand | undoable | fenced | heldBelow)
	groupAside       = fastPath(ofThisNode&^keepsOwners | recovering | lockAwaits | inCommand | heldBelow)
	groupInPlace     = fastPath(receiveOnly | lockAwaits | heldBelow)
)

// allows reports whether nothing forbids a shortcut at some paths.
func (ld *ledger) allows(s fastPath, paths ...string) bool {
	for one := exclusion(1); one <= switchedOff; one <<= 1 {
		if exclusion(s)&one == 0 && ld.excludes(one, paths) {
			return false
		}
	}
	return true
}

// excludes reports whether one restraint applies at any of paths.
func (ld *ledger) excludes(one exclusion, paths []string) bool {
	switch one {
	case inCommand:
		return slices.ContainsFunc(paths, ld.batches.Covers)
	case undoable:
		return ld.rollback.CoversBelow(paths...)
	case fenced:
		return slices.ContainsFunc(paths, ld.mountLocks.Withholds)
	case heldBelow:
		return ld.paths.count(onHold) > 0 && ld.paths.any(onHold, folder.Below(paths...))
	case lockAwaits:
		return ld.anyProgramLock()
	case unclean:
		return ld.unclean
	case versionsLost:
		return ld.lostVersions.Saved() != nil || ld.judgesBackup()
	case receiveOnly:
		return ld.o.Mode == Receive
	case onDemand:
		return ld.o.Lazy
	case foldsNames:
		return ld.unstorable.Folds()
	case keepsOwners:
		return ld.o.KeepOwner
	}
	return ld.o.NoShortcuts
}

// largeTree is the number of files from which a directory is worth measures that have a fixed cost.
const largeTree = 256

// anyProgramLock reports whether a mount or a command holds a lock. These wait for each path that is changed under
// them.
func (ld *ledger) anyProgramLock() bool {
	return ld.mountLocks.Any() || ld.batches.Len()+ld.rollback.Len() > 0
}

// isLargeTree reports whether path is a synced directory with many files below it.
func (ld *ledger) isLargeTree(path string) bool {
	return ld.catalog.CurrentDisk(path).Kind == merkle.Dir && ld.tree.Below(path).Files >= largeTree
}

// judgesBackup reports whether each path that the scan finds has to be judged.
func (ld *ledger) judgesBackup() bool {
	return ld.backups.Mismatch.Kind != 0 && !(ld.backups.Mismatch.Scanned && ld.catalog.Scanned())
}
