package replica

import (
	"slices"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
)

// The matcher has to know of an old name before the new one is published. The watcher reports them in that order. But a
// scan may list the new name first, and an event may show it before a scan has found the old one missing. So
// these look up what is new among the records.

// findSources scans the missing paths at which the inodes of new paths are recorded.
func (r *Replica) findSources(found []statResult) {
	var inodes []uint64
	for _, s := range found {
		hasOneName := s.info.Kind == beneath.Dir || s.info.Links <= 1
		explained := r.renames.HasLeft(s.info.Inode) || r.carrierOf(s.path, s.info) != nil
		if hasOneName && !explained && !folder.IsOurs(s.path) && r.isUnrecorded(s.path) {
			inodes = append(inodes, s.info.Inode)
		}
	}
	lost := r.lostDirs()
	for _, path := range r.inodeSearch.Paths(r.catalog, inodes) {
		if top := lost.above(path); top != "" {
			path = top
		}
		if info, err := r.root.Lstat(path); folder.Absent(err) && !r.foundGone(path) || r.replacesDir(path, info) {
			r.scanPath(path, true)
		}
	}
}

// findListedSources is findSources for the entries of listings.
func (r *Replica) findListedSources(batch []listing) {
	var found []statResult
	for _, l := range batch {
		for _, e := range l.entries {
			if path := merkle.Join(l.dir, e.Name); e.Err == nil && r.isUnrecorded(path) {
				found = append(found, statResult{path, e.Info})
			}
		}
	}
	defer r.useScanEvidence(false)()
	r.findSources(found)
}

// findEarlierMoves finds the moves that have led to reported paths, and that a scan which is due has not found yet.
func (r *Replica) findEarlierMoves(reported []statResult) {
	var above []statResult
	seen := make(map[string]bool)
	for _, s := range reported {
		seen[s.path] = true
	}
	for _, s := range reported {
		for dir := dirOf(s.path); dir != "" && !seen[dir] && r.isUnrecorded(dir); dir = dirOf(dir) {
			seen[dir] = true
			if info, err := r.root.Lstat(dir); err == nil {
				above = append(above, statResult{dir, info})
			}
		}
	}
	defer r.useScanEvidence(false)()
	r.findSources(slices.Concat(above, reported))
	for _, s := range above {
		if r.hasLeft(s.info.Inode) && r.at(s.path).change == nil {
			r.scanWithParents(s.path)
		}
	}
}

// scanWithParents scans the directories above a path, from the top, and then the path.
func (r *Replica) scanWithParents(path string) {
	if path != "" {
		r.scanWithParents(dirOf(path))
		r.scanPath(path, true)
	}
}

// eventsMissing reports whether there may be changes that only a scan which is due can find.
func (r *Replica) eventsMissing() bool { return r.evidence.EventsMissing(r.scans > 0) }

// scansToAwait returns the value of scansEnded from which on a path that a scan now finds missing counts as deleted.
// Where events are missing, only the scans that are due can show it under another name.
func (r *Replica) scansToAwait() int {
	if !r.eventsMissing() {
		return 0
	}
	return r.scansEnded + 1 + len(r.rescan)
}

// awaitsScan reports whether c is a deletion that a running scan may still show to be half of a move.
func (r *Replica) awaitsScan(c *change) bool {
	return c.attrs == nil && c.scan && (!r.catalog.Scanned() || r.scans > 0 && r.scansEnded < c.awaitedScans)
}
