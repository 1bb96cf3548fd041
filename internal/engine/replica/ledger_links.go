package replica

import (
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// anyNameChanges reports whether something changes at path, or at another name of its file.
func (ld *ledger) anyNameChanges(path string) bool {
	if ld.at(path).is(unpublished) || len(ld.at(path).incoming) > 0 {
		return true
	}
	e := ld.tree.Get(path)
	if !e.Live() || e.Link.IsZero() {
		return false
	}
	for q := range ld.links.Synced[e.Link] {
		other, p := ld.tree.Get(q), ld.at(q)
		if other.Live() && other.Link == e.Link && (p.is(unpublished) || len(p.incoming) > 0) && p.held == nil {
			return true
		}
	}
	return false
}

func (ld *ledger) plainlyMatches(path string, disk index.Disk, e *merkle.Entry) bool {
	return e.Link.IsZero() && !ld.links.MayShare(disk.Inode) && !ld.at(path).is(repairTried) && ld.metadata.Matches(disk, e)
}

// skipRepairCheck exempts a path from scheduleRepairs if disk matches e, and the file has no other name.
func (ld *ledger) skipRepairCheck(path string, disk index.Disk, e *merkle.Entry) {
	if ld.plainlyMatches(path, disk, e) {
		ld.paths.unmark(path, justRecorded)
	}
}
