package replica

import (
	"syscall"
	"time"

	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// This file puts a file in place on a user's command: a version from the history, or a resolved conflict. Unlike
// apply.go, it changes neither the record nor the tree, so the scanner finds the file like the user's own edit.

// putBack moves temp to p, and the old file at p to the history. If that fails, it removes temp.
func (ap *applier) putBack(temp, p string) error {
	if err := ap.mountView.probe().CheckForUser(p); err != nil {
		ap.temps.RemoveOrRetry("restore.remove", temp)
		return err
	}
	copied, err := ap.swapInOrCopy("restore.remove", temp, p)
	if copied || err != nil {
		ap.temps.RemoveOrRetry("restore.remove", temp)
	}
	return err
}

// swapInOrCopy moves temp to p, and the old file to the history. If temp cannot be renamed to p's file system, it swaps
// in a copy, leaves temp where it is, and returns true. remove labels the removal of the copy after a failure.
func (ap *applier) swapInOrCopy(remove safefs.Label, temp, p string) (copied bool, err error) {
	if err = ap.placer.InWritable(p, func() error { return ap.swapIn(temp, p) }); !errkind.Is(err, syscall.EXDEV) {
		return false, err
	}
	ap.paths.mark(dirOf(p), noRenames)
	beside := ap.tempAt(p)
	if _, err = ap.folder.CopyFile(temp, beside); err == nil {
		err = ap.swapIn(beside, p)
	}
	if err != nil {
		ap.temps.RemoveOrRetry(remove, beside)
	}
	return true, err
}

// swapIn moves temp to p, with the metadata that a new file inherits there, and the old file to the history.
func (ap *applier) swapIn(temp, p string) error {
	_ = ap.metadata.InheritRestored(temp, p, time.Now()) // inheritRestored retries this, and reports a failure
	return ap.placer.Direct.SwapIn(temp, p, ap.inheritRestored)
}
