package replica

import (
	"cmp"
	"errors"

	"resonate/beneath"
	"resonate/folder"
)

// scanOtherSpelling continues a scan that found nothing at path and failed with err. An event names a file as the
// program spelled it, so the file may exist under another spelling, or be gone.
func (r *Replica) scanOtherSpelling(path string, err error, scan bool) {
	r.noteVacated(path)
	var other *beneath.OtherSpelling
	switch {
	case scan || !r.shelf.Folds():
	case errors.As(err, &other):
		r.scanPath(other.Respelled(path), false)
	case r.catalog.CurrentDisk(path).Kind == 0:
		r.scanGoneNames(dirOf(path))
	}
}

// foundOtherSpellingsGone finds what new names have replaced. A rename to FOO replaces foo without an event.
func (r *Replica) foundOtherSpellingsGone(paths []string) {
	if !r.shelf.Folds() {
		return
	}
	listed := make(map[string]bool)
	for _, path := range paths {
		if dir := dirOf(path); !listed[dir] && !folder.IsOurs(path) && r.catalog.CurrentDisk(path).Kind == 0 {
			listed[dir] = true
			r.scanGoneNames(dir)
		}
	}
}

// scanGoneNames lists a directory once, and scans each recorded path in it that is gone.
func (r *Replica) scanGoneNames(dir string) {
	entries, err := r.root.ReadDir(cmp.Or(dir, "."))
	if err != nil {
		return // another scan reports the error
	}
	for _, path := range r.unlisted(dir, entries) {
		r.scanPath(path, false)
	}
}
