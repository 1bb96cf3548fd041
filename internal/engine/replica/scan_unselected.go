package replica

import (
	"cmp"

	"resonate/merkle"
)

// This file has what a scan (scan_path.go) does differently when only a part of the folder is selected. The rules are
// in catalog/unselected.go. A clash is a local repository or database that collides with an unselected one of the same
// name: see catalog/unitcollision.go.

// leaveToOthers drops the record of a directory that is gone from this disk, if the tree has unselected content in it.
// The user has never seen that content, so the directory's absence must not be published as a deletion.
func (sc *scanner) leaveToOthers(dir string) {
	if sc.catalog.LastDisk(dir).Kind == merkle.Dir && sc.catalog.HasUnselectedContent(dir) {
		sc.dropDisk(dir)
	}
}

func (sc *scanner) hasClash(path string) bool {
	return sc.at(path).is(troubled) && sc.problems.Of(clashOwner, path) != nil
}

// reviewClash checks whether the local repository or database at path still collides with an unselected one of the same
// name. If not, it clears that problem, and has the directory scanned again for the files that were not sent.
func (sc *scanner) reviewClash(path string) {
	if sc.hasClash(path) && !sc.catalog.StillClashes(path) {
		sc.problems.Clear(clashOwner, path)
		sc.watcher.Recheck(cmp.Or(dirOf(path), "."))
	}
}
