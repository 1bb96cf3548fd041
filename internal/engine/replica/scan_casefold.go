package replica

import (
	"cmp"
	"errors"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

// This file extends the scan of a path (scan_path.go) for disks that ignore case or Unicode form. There an event may
// spell a name differently from the directory, and a rename can replace a file of another spelling without an event for
// it.

// scanOtherSpelling is called when the stat of path has found nothing, with the error err. An event names a file as the
// program spelled it. So this scans the spelling that the disk has, or looks for a recorded spelling that is gone.
func (sc *scanner) scanOtherSpelling(path string, err error, trigger changecheck.Trigger) {
	sc.noteVacated(path)
	var other *safefs.OtherSpelling
	switch {
	case trigger == changecheck.ByScan || !sc.unstorable.Folds():
	case errors.As(err, &other):
		sc.scanPath(other.Respelled(path), changecheck.ByEvent)
	case sc.catalog.CurrentDisk(path).Kind == 0:
		sc.scanGoneNames(dirOf(path))
	}
}

// foundOtherSpellingsGone scans the recorded files that the new names among paths have replaced. A rename to FOO
// replaces foo without an event for foo.
func (sc *scanner) foundOtherSpellingsGone(paths []string) {
	if !sc.unstorable.Folds() {
		return
	}
	listed := make(map[string]bool)
	for _, path := range paths {
		if dir := dirOf(path); !listed[dir] && !folder.IsOurs(path) && sc.catalog.CurrentDisk(path).Kind == 0 {
			listed[dir] = true
			sc.scanGoneNames(dir)
		}
	}
}

// scanGoneNames lists a directory once, and scans each recorded path in it that is gone.
func (sc *scanner) scanGoneNames(dir string) {
	entries, err := sc.root.ReadDir(cmp.Or(dir, "."))
	if err != nil {
		return // another scan reports the error
	}
	for _, path := range sc.unlisted(dir, entries) {
		sc.scanPath(path, changecheck.ByEvent)
	}
}
