package replica

import (
	"context"
	"maps"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
)

// A large directory that was moved while no daemon ran would cause two changes for each of its files. So the first scan
// looks for it among the new directories, has its move published, and only then compares its contents. If that fails,
// the scan goes on as for any other missing path. No deletion is published before the scan ends.

const (
	largeTree       = 256             // files
	maxSearchedDirs = 256             // new directories that are listed in the search
	maxTreeMoveWait = 3 * time.Second // for the locks of the moves
)

// isLargeTree reports whether path is a synced directory with many files below it.
func (r *Replica) isLargeTree(path string) bool {
	return r.catalog.CurrentDisk(path).Kind == merkle.Dir && r.tree.Below(path).Files >= largeTree
}

// missingAtStart scans a missing path, unless followMovedTrees will. The loop calls it.
func (s *scan) missingAtStart(path string) {
	if r := s.r; r.isLargeTree(path) && r.allows(moveUnlisted, path) {
		s.goneTrees = append(s.goneTrees, path)
	} else {
		r.scanPath(path, true)
	}
}

// followMovedTrees handles the large directories that are missing.
func (s *scan) followMovedTrees() {
	r, gone := s.r, make(map[uint64]string)
	onLoop := func(f func()) bool {
		return r.loop.Do(r.ctx, func() {
			defer r.evidence.UseScan(true)()
			f()
		}) == nil
	}
	if !onLoop(func() {
		for _, path := range s.goneTrees {
			gone[r.catalog.CurrentDisk(path).Inode] = path
		}
	}) || len(gone) == 0 {
		return
	}
	targets := s.search(gone)
	patience := maxTreeMoveWait
	if !onLoop(func() {
		patience += r.farScanTime()
		s.beginMoves(targets)
	}) {
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	waits := func(from string) bool { return r.moves.Leaving(from) != nil }
	_ = r.loop.Await(ctx, func() bool { return !r.movesDueSoon() || !slices.ContainsFunc(s.goneTrees, waits) })
	if !onLoop(func() { s.endMoves(targets) }) {
		return
	}
	s.listed = make(map[string]bool)
	for _, to := range slices.Sorted(maps.Values(targets)) {
		s.dir(to)
		s.listed[to] = true
	}
	s.send()
}

// awaitsFarScan reports whether a pass gives its peer a moment to start and scan. The two then make a large move at the
// same time, and not one after the other.
func (r *Replica) awaitsFarScan(now time.Time) bool {
	wait := r.farScanTime() - now.Sub(r.started)
	hasScanned := func(id merkle.NodeID) bool { return r.peers[id].RootSent }
	if wait <= 0 || anyKey(r.peers, hasScanned) {
		return false
	}
	r.loop.WakeIn(wait)
	return true
}

// farScanTime returns how long after its start a node may do that. It grows with the folder, as the scan does.
func (r *Replica) farScanTime() time.Duration {
	const perFile = 40 * time.Microsecond // about what the move takes, so a longer wait could gain nothing
	if !r.o.OnePass || !r.expectsPeers() {
		return 0
	}
	return firstPeerTime + time.Duration(r.catalog.RecordCount())*perFile
}

// search looks for some inodes among the new directories, the shallowest first. It returns the new paths by the old.
func (s *scan) search(gone map[uint64]string) (targets map[string]string) {
	targets = make(map[string]string)
	dirs := slices.Clone(s.newDirs)
	for i := 0; i < min(len(dirs), maxSearchedDirs) && len(targets) < len(gone); i++ {
		info, err := s.r.root.Lstat(dirs[i])
		if err != nil || s.r.rules.Ignored(dirs[i], true) || !s.r.rules.Holds(info.Device) {
			continue
		}
		if from := gone[info.Inode]; from != "" {
			targets[from] = dirs[i]
			continue
		}
		entries, _ := s.r.root.ReadDir(dirs[i]) // the scan reports errors
		for _, e := range entries {
			if e.Kind == beneath.Dir {
				dirs = append(dirs, merkle.Join(dirs[i], e.Name))
			}
		}
	}
	return targets
}

// beginMoves scans the two names of each moved directory, and nothing below them.
func (s *scan) beginMoves(targets map[string]string) {
	r := s.r
	for _, from := range s.goneTrees {
		if _, err := r.root.Lstat(from); targets[from] == "" || !folder.Absent(err) {
			delete(targets, from)
			r.scanPath(from, true)
		} else {
			r.missing(from, true)
		}
	}
	for _, from := range s.goneTrees {
		r.scanWithParents(targets[from])
		if m := r.moves.Leaving(from); m != nil {
			m.Unlisted = true
		}
	}
}

// endMoves removes from targets the moves that are not published, and finds their contents missing.
func (s *scan) endMoves(targets map[string]string) {
	r := s.r
	for _, from := range slices.Sorted(maps.Keys(targets)) {
		if m := r.moves.Leaving(from); m != nil {
			m.Unlisted = false
		}
		if r.catalog.CurrentDisk(from).Kind != 0 || r.catalog.CurrentDisk(targets[from]).Kind != merkle.Dir {
			delete(targets, from)
			r.scanPath(from, true)
		}
	}
	s.known = r.recordedDirs()
}
