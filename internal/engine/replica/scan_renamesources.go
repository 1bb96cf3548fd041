package replica

import (
	"slices"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A rename is detected (scan_moves.go) only if its old name is found missing before the new name is published. The
// watcher reports the names in that order. But a walk may list the new name first, or an event may show it before a
// walk has reached the old one. So this file looks up the inodes of new paths in the records, and scans the old names
// at once.
//
// In the opposite case, a walk finds the old name first. Its deletion then waits for the walks that may still list the
// new name.

// findSources looks up the inodes of the new paths among found in the records. It scans the recorded paths that are
// missing, which are the old names of renames.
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

// findListedSources looks for the old names of the unrecorded entries in a batch of listings, in case they were
// renamed.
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

// findEarlierMoves looks for the old names of paths that events have reported while a walk is still due, and of the
// unrecorded directories above them. A program may have saved a file in a directory whose rename that walk has not
// found yet.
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

// eventsMissing reports whether events were lost, and the walk that makes up for them has not ended.
func (sc *scanner) eventsMissing() bool { return sc.evidence.EventsMissing(sc.scans > 0) }

// scansToAwait returns the value that scansEnded must reach before a path that is now found missing counts as deleted.
// After lost events, the running and the queued walks may still find it under another name. Otherwise the result is 0.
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

// deferDeletions is called when events were lost. A lost event may have had the new name of a path whose deletion is
// pending. So those deletions wait for the walk, as if it had found them.
func (sc *scanner) deferDeletions() {
	for _, c := range sc.paths.changes() {
		if c.attrs == nil && c.trigger == changecheck.ByEvent {
			c.trigger, c.awaitedScans = changecheck.ByScan, sc.scansToAwait()
		}
	}
}
