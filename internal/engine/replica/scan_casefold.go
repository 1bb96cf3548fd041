package replica

import (
	"cmp"
	"errors"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

// scanOtherSpelling continues a scan that found nothing at path and failed with err. An event names a file as the
// program spelled it, so the file may exist under another spelling, or be gone.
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

// foundOtherSpellingsGone finds what new names have replaced. A rename to FOO replaces foo without an event.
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
