package catalog

import (
	"strings"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

// A Presence says whether the synced version of a path is on this disk, and if not, why. It is derived from the tree,
// the record and the rules. So it does not reflect a local change that is held, or not published yet.
type Presence uint8

const (
	NoVersion  Presence = iota // the path is deleted, or was never synced
	Here                       // it is on the disk; in an unselected directory it may be freed
	Behind                     // the path was ignored: what is on the disk is older, or has not been scanned since
	Ignored                    // a rule ignores the path, whatever is on the disk
	Unselected                 // it is not downloaded, because its directory is not selected
	Unstorable                 // this disk cannot store the name, or the link; a file's content is set aside
	Evicted                    // a lazy node has evicted the file, or has never downloaded it
	Missing                    // it belongs on the disk, and has not arrived
	Withheld                   // the nodes that have it ignore it; an earlier version may be on the disk
)

func (p Presence) String() string {
	return [...]string{"no version", "here", "behind", "ignored", "unselected", "unstorable", "evicted", "missing", "withheld"}[p]
}

// Presence returns the presence of a path.
func (cat *Catalog) Presence(path string) Presence {
	e, rec := cat.Tree.Get(path), cat.Record(path)
	if !e.Live() {
		return NoVersion
	}
	onDisk := rec != nil && rec.Kind != 0
	evicted := !onDisk && cat.o.Lazy && e.Kind == merkle.File
	switch {
	// An unusable rule file hides no file from the mount, where a program would create it again.
	case cat.Ignores(path, e.IsDir()) && !(evicted && cat.o.Rules.Unread(path)):
		return Ignored
	case cat.LeavesOut(path, e.IsDir()):
		return Unselected
	case cat.withheld[path]:
		return Withheld
	case onDisk && (rec.Ignored || rec.Behind):
		return Behind
	case onDisk && rec.Kind == e.Kind:
		return Here
	case rec.IsUnstorable():
		return Unstorable
	case evicted:
		return Evicted
	}
	return Missing
}

// RefusedName, in a record's list of refused names, says that this disk cannot store the path itself.
const RefusedName = "name"

// RefusesName reports whether a disk has refused the name of a path.
func RefusesName(d index.Disk) bool {
	for name := range strings.SplitSeq(d.Refused, "\x00") {
		if name == RefusedName {
			return true
		}
	}
	return false
}

// IsUnstorable reports whether the path is set aside, even if a rule ignores it by now. rec may be nil.
func (rec *Record) IsUnstorable() bool { return rec != nil && rec.Kind == 0 && RefusesName(rec.Disk()) }
