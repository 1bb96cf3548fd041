package replica

import (
	"cmp"

	"resonate/merkle"
)

// This file has the scan's side of catalog/unselected.go and catalog/unitcollision.go.

// leaveToOthers is called for a directory that is gone from the disk. That is no deletion if it stands for more.
func (sc *scanner) leaveToOthers(dir string) {
	if sc.catalog.LastDisk(dir).Kind == merkle.Dir && sc.catalog.HasUnselectedContent(dir) {
		sc.dropDisk(dir)
	}
}

func (sc *scanner) hasClash(path string) bool {
	return sc.at(path).is(troubled) && sc.problems.Of(clashOwner, path) != nil
}

// reviewClash clears a reported clash that has ended, and scans what that has kept from being sent.
func (sc *scanner) reviewClash(path string) {
	if sc.hasClash(path) && !sc.catalog.StillClashes(path) {
		sc.problems.Clear(clashOwner, path)
		sc.watcher.Recheck(cmp.Or(dirOf(path), "."))
	}
}
