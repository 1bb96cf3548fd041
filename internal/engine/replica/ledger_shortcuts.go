package replica

import (
	"slices"

	"resonate/internal/folder"
	"resonate/merkle"
)

// A shortcut handles many paths at once, such as a whole new directory, and so skips steps that some features depend
// on. This file is the one place that says when a shortcut is safe. Each such feature is an exclusion, and each
// shortcut lists the exclusions that it tolerates. A new exclusion therefore disables all shortcuts where it applies,
// until it is added to their lists.

// An exclusion is a reason to handle paths one by one instead of by a shortcut, or a set of such reasons.
type exclusion uint16

const (
	inCommand    exclusion = 1 << iota // a command changes the path under a lock
	undoable                           // a command at or below the path may still be undone
	fenced                             // a program has changed the path under a lock that it has since lost
	heldBelow                          // a change at or below the path is held
	lockAwaits                         // a program in the mount, or a command, holds a lock anywhere
	unclean                            // the machine has crashed, and the first scan has not ended
	versionsLost                       // this node may have lost versions, by a crash or a restore
	receiveOnly                        // the node sends no changes
	onDemand                           // the node is lazy
	foldsNames                         // the disk treats some different names as one
	keepsOwners                        // the node syncs owners
	switchedOff                        // a test has set Options.NoShortcuts

	ofThisNode = receiveOnly | onDemand | foldsNames | keepsOwners // these stay the same during a run
	recovering = unclean | versionsLost
)

// A fastPath identifies a shortcut, which handles many paths at once. Its value is the set of special conditions
// (exclusions) under which the shortcut is still safe.
type fastPath exclusion

// The shortcuts. Sending a move as one operation also decides where a peer's concurrent edit goes. So the shortcuts
// that moves need tolerate switchedOff.
const (
	// Publishing a move as one operation.
	sendMove = fastPath(ofThisNode | recovering | lockAwaits | switchedOff)
	// Publishing that a directory was created again, without a deletion first: see publishLaterDirs.
	sendCreation = sendMove | fastPath(heldBelow|inCommand)
	// Repeating a peer's move or recursive deletion as one operation.
	applyTreeOp = fastPath(ofThisNode | recovering | lockAwaits | inCommand | fenced | switchedOff)
	// Moving the files of a renamed directory in bundles.
	bundleMoved = fastPath(ofThisNode | lockAwaits | heldBelow)
	// Detecting the move of a directory whose old name is in use again.
	moveFromUsedName = fastPath(keepsOwners | foldsNames | lockAwaits | switchedOff)
	// Tracking a deleted directory as one change.
	missWhole = fastPath(keepsOwners | foldsNames)
	// Reading a new directory as a whole.
	readWhole = fastPath(ofThisNode | unclean | heldBelow | fenced)
	// Publishing a new directory as a whole.
	publishWhole = fastPath(ofThisNode&^receiveOnly | recovering | heldBelow | fenced)
	// Adopting a peer's versions for equal files: see approvals_adopt.go.
	adoptEqual = fastPath(ofThisNode&^receiveOnly | heldBelow)
	// Assembling an incoming directory under a temporary name.
	stageDir = fastPath(ofThisNode&^onDemand | recovering | lockAwaits | inCommand | undoable | fenced | heldBelow)
	// Adding an incoming bundle to a staged directory as a whole.
	groupAside = fastPath(ofThisNode&^keepsOwners | recovering | lockAwaits | inCommand | heldBelow)
	// Applying incoming files as a group, in directories that exist.
	groupInPlace = fastPath(receiveOnly | lockAwaits | heldBelow)
)

// allows reports whether the shortcut s may be used for paths: it is safe under every special condition (exclusion)
// that applies there.
func (ld *ledger) allows(s fastPath, paths ...string) bool {
	for one := exclusion(1); one <= switchedOff; one <<= 1 {
		if exclusion(s)&one == 0 && ld.excludes(one, paths) {
			return false
		}
	}
	return true
}

// excludes reports whether one, a single reason against shortcuts, applies at any of paths.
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

// largeTree is the number of files from which on a directory is worth an optimization that has a fixed cost.
const largeTree = 256

// anyProgramLock reports whether a program in the mount, or a command, holds a lock. Releasing such a lock waits for
// each path that was changed under it, so those paths need their own states.
func (ld *ledger) anyProgramLock() bool {
	return ld.mountLocks.Any() || ld.batches.Len()+ld.rollback.Len() > 0
}

// isLargeTree reports whether path is a synced directory with many files below it.
func (ld *ledger) isLargeTree(path string) bool {
	return ld.catalog.CurrentDisk(path).Kind == merkle.Dir && ld.tree.Below(path).Files >= largeTree
}

// judgesBackup reports whether a restored backup was detected, and the scan that judges each path has not finished yet.
func (ld *ledger) judgesBackup() bool {
	return ld.backups.Mismatch.Kind != 0 && !(ld.backups.Mismatch.Scanned && ld.catalog.Scanned())
}
