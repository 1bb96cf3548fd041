package gitsync

import (
	"slices"
	"time"

	"resonate/merkle"
)

// A repair is a file that the Guard writes because of a peer's version: a merged packed-refs, or the copy of a ref. It
// may come after the trees have become equal. Until a machine has it, git sees commits there that are on no ref, and
// may prune them. So whoever waits for the end of a sync waits for the repairs too.

// noteRepair has a file published that the Guard has just written or removed.
func (g *Guard) noteRepair(dir, path string) {
	g.repaired[dir] = time.Now()
	g.o.Host.Decided(path)
}

// MergeIsDue reports whether this node has yet to merge a covered copy of packed-refs. With nil, all are covered.
func (g *Guard) MergeIsDue(covers func(string) bool) bool {
	for path := range g.copies {
		if (covers == nil || covers(path)) && g.tree.Get(path).Live() {
			return true
		}
	}
	return false
}

// RepairedSince returns the git directories in which a repair is due, or was made after a time.
func (g *Guard) RepairedSince(t time.Time) (dirs []string) {
	for dir, at := range g.repaired {
		if at.After(t) {
			dirs = append(dirs, dir)
		}
	}
	for path := range g.copies {
		if dir, _ := merkle.SplitPath(path); g.tree.Get(path).Live() {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}
