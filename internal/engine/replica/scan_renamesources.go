package replica

import (
	"slices"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// The matcher has to know of an old name before the new one is published. The watcher reports them in that order. But a
// scan may list the new name first, and an event may show it before a scan has found the old one missing. So
// this file looks up what is new among the records.

// findSources scans the missing paths at which the inodes of new paths are recorded.
func (sc *scanner) findSources(found []statResult) {
	var inodes []uint64
	for _, s := range found {
		hasOneName := s.info.Kind == safefs.Dir || s.info.Links <= 1
		explained := sc.renames.HasLeft(s.info.Inode) || sc.movedWithDir(s.path, s.info) != nil
		if hasOneName && !explained && !folder.IsOurs(s.path) && sc.isUnrecorded(s.path) {
			inodes = append(inodes, s.info.Inode)
		}
	}
	lost := sc.lostDirs()
	for _, path := range sc.inodeSearch.Paths(sc.catalog, inodes) {
		if top := lost.above(path); top != "" {
			path = top
		}
		if info, err := sc.root.Lstat(path); folder.Absent(err) && !sc.paths.foundGone(path) || sc.replacesDir(path, info) {
			sc.scanPath(path, changecheck.ByScan)
		}
	}
}

// findListedSources is findSources for the entries of listings.
func (sc *scanner) findListedSources(batch []listing) {
	var found []statResult
	for _, l := range batch {
		for _, e := range l.entries {
			if path := merkle.Join(l.dir, e.Name); e.Err == nil && sc.isUnrecorded(path) {
				found = append(found, statResult{path, e.Info})
			}
		}
	}
	defer sc.useScanEvidence(false)()
	sc.findSources(found)
}

// findEarlierMoves finds the moves that have led to reported paths, and that a scan which is due has not found yet.
func (sc *scanner) findEarlierMoves(reported []statResult) {
	var above []statResult
	seen := make(map[string]bool)
	for _, s := range reported {
		seen[s.path] = true
	}
	for _, s := range reported {
		for dir := dirOf(s.path); dir != "" && !seen[dir] && sc.isUnrecorded(dir); dir = dirOf(dir) {
			seen[dir] = true
			if info, err := sc.root.Lstat(dir); err == nil {
				above = append(above, statResult{dir, info})
			}
		}
	}
	defer sc.useScanEvidence(false)()
	sc.findSources(slices.Concat(above, reported))
	for _, s := range above {
		if sc.hasLeft(s.info.Inode) && sc.at(s.path).change == nil {
			sc.scanWithParents(s.path)
		}
	}
}

// scanWithParents scans the directories above a path, from the top, and then the path.
func (sc *scanner) scanWithParents(path string) {
	if path != "" {
		sc.scanWithParents(dirOf(path))
		sc.scanPath(path, changecheck.ByScan)
	}
}

// eventsMissing reports whether there may be changes that only a scan which is due can find.
func (sc *scanner) eventsMissing() bool { return sc.evidence.EventsMissing(sc.scans > 0) }

// scansToAwait returns the value of scansEnded from which on a path that a scan now finds missing counts as deleted.
// Where events are missing, only the scans that are due can show it under another name.
func (sc *scanner) scansToAwait() int {
	if !sc.eventsMissing() {
		return 0
	}
	return sc.scansEnded + 1 + len(sc.rescan)
}

// awaitsScan reports whether c is a deletion that a running scan may still show to be half of a move.
func (sc *scanner) awaitsScan(c *change) bool {
	return c.attrs == nil && c.trigger == changecheck.ByScan && (!sc.catalog.Scanned() || sc.scans > 0 && sc.scansEnded < c.awaitedScans)
}

// deferDeletions is called when events were lost. The new name of a path whose deletion is pending may be among them,
// so the deletion waits like one that the scan finds.
func (sc *scanner) deferDeletions() {
	for _, c := range sc.paths.changes() {
		if c.attrs == nil && c.trigger == changecheck.ByEvent {
			c.trigger, c.awaitedScans = changecheck.ByScan, sc.scansToAwait()
		}
	}
}
