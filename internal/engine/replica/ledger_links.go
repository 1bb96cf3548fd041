package replica

import (
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// This file answers questions about paths that may be hard links. Package hardlinks tracks the names of each file.

// anyNameChanges reports whether path, or another hard link to its file, has a local change or an incoming version.
// Other links whose change is held do not count.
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

// plainlyMatches reports whether disk has the metadata of e, and needs no closer check: it has no hard links, and this
// node has not tried to correct its metadata before.
func (ld *ledger) plainlyMatches(path string, disk index.Disk, e *merkle.Entry) bool {
	return e.Link.IsZero() && !ld.links.MayShare(disk.Inode) && !ld.at(path).is(repairTried) && ld.metadata.Matches(disk, e)
}

// skipRepairCheck spares a newly recorded path the later comparison of its metadata with its entry, if disk matches e
// and the file has no other name.
func (ld *ledger) skipRepairCheck(path string, disk index.Disk, e *merkle.Entry) {
	if ld.plainlyMatches(path, disk, e) {
		ld.paths.unmark(path, justRecorded)
	}
}
