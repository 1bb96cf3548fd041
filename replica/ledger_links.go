package replica

import (
	"resonate/index"
	"resonate/merkle"
)

// anyNameChanges reports whether something changes at path, or at another name of its file.
func (r *Replica) anyNameChanges(path string) bool {
	if r.at(path).is(unpublished) || len(r.at(path).incoming) > 0 {
		return true
	}
	e := r.tree.Get(path)
	if !e.Live() || e.Link.IsZero() {
		return false
	}
	for q := range r.links.Synced[e.Link] {
		if other := r.tree.Get(q); other.Live() && other.Link == e.Link && (r.at(q).is(unpublished) || len(r.at(q).incoming) > 0) && r.at(q).held == nil {
			return true
		}
	}
	return false
}

func (r *Replica) plainlyMatches(path string, disk index.Disk, e *merkle.Entry) bool {
	return e.Link.IsZero() && !r.links.MayShare(disk.Inode) && !r.at(path).is(repairTried) && r.metadata.Matches(disk, e)
}

// skipRepairCheck exempts a path from scheduleRepairs if disk matches e, and the file has no other name.
func (r *Replica) skipRepairCheck(path string, disk index.Disk, e *merkle.Entry) {
	if r.plainlyMatches(path, disk, e) {
		r.paths.unmark(path, justRecorded)
	}
}
