package gitsync

import (
	"slices"
	"time"

	"resonate/pkg/appfiles/gitrepo"
)

// A repair is a file that the Guard writes because of a peer's version: a merged packed-refs, the copy of a ref, or an
// index. It may come after the trees have become equal. Until a machine has it, git sees commits there that are on no
// ref, and may prune them. So whoever waits for the end of a sync waits for the repairs too.

// noteRepair has a file published that the Guard has just written or removed.
func (g *Guard) noteRepair(dir, path string) {
	g.repaired[dir] = time.Now()
	g.o.Host.Decided(path)
}

// due returns the paths at which this node has yet to decide on a repair.
func (g *Guard) due() (paths []string) {
	for path := range g.copies {
		if g.tree.Get(path).Live() {
			paths = append(paths, path)
		}
	}
	for path, isDue := range g.indexCopies {
		if isDue && !g.isIndexLocked(path) { // a lock may be stale
			paths = append(paths, path)
		}
	}
	for _, h := range g.hidden {
		paths = append(paths, h.path())
	}
	return paths
}

// RepairIsDue reports whether this node has yet to decide on a repair at a covered path. With nil, all are covered.
func (g *Guard) RepairIsDue(covers func(string) bool) bool {
	return slices.ContainsFunc(g.due(), func(path string) bool { return covers == nil || covers(path) })
}

// RepairedSince returns the git directories in which a repair is due, or was made after a time.
func (g *Guard) RepairedSince(t time.Time) (dirs []string) {
	for dir, at := range g.repaired {
		if at.After(t) {
			dirs = append(dirs, dir)
		}
	}
	for _, path := range g.due() {
		f, _ := gitrepo.Locate(path)
		dirs = append(dirs, f.Dir)
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}
