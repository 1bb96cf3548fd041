package storesync

import (
	"maps"
	"slices"

	"resonate/merkle"
)

// Each play needs two facts about a whole tree: which of its tombstones have expired, and whether the replica has a
// content at any path. This file caches both with the decoded snapshot (a view), and updates them with each entry that
// is read, so that a play need not walk the tree. replay.go uses them.

// An expiry caches the paths of the tombstones in one machine's snapshot that all members have seen, according to a
// horizon.
type expiry struct {
	horizon merkle.Vector
	paths   map[string]bool // nil: no play has asked yet
}

// at returns the paths of the tombstones in tree that are at or below horizon, the stamps that all members have seen.
// tree must be the one that x caches.
func (x *expiry) at(tree *merkle.Tree, horizon merkle.Vector) []string {
	if x.paths == nil || !x.horizon.Equal(horizon) {
		x.horizon, x.paths = horizon, make(map[string]bool)
		for _, path := range coveredTombstones(tree, horizon) {
			x.paths[path] = true
		}
	}
	return slices.Collect(maps.Keys(x.paths))
}

// note updates the cache for the new entry of a path. e is nil if the entry was removed.
func (x *expiry) note(path string, e *merkle.Entry) {
	if x.paths != nil && e != nil && !e.Live() && x.horizon.Covers(e.Version.Vector) {
		x.paths[path] = true
	} else {
		delete(x.paths, path)
	}
}

func coveredTombstones(tree *merkle.Tree, horizon merkle.Vector) []string {
	if tree.Root().Tombstones == 0 { // this also counts those of each directory, so that the search skips the others
		return nil
	}
	return tree.CoveredTombstones(horizon)
}

// contentCounts says how many entries have each content.
type contentCounts map[merkle.Hash]int32

// add adds n to the count of the content of e, which may be nil.
func (c contentCounts) add(e *merkle.Entry, n int32) {
	if e == nil {
		return
	}
	if c[e.Content] += n; c[e.Content] == 0 {
		delete(c, e.Content)
	}
}

// contentsOf returns a test for whether a tree has a content at any path. It counts the contents of the snapshot v
// once, and then looks only at where the tree differs from v. It must not be called while a play has hidden or replaced
// entries of v.
func (v *view) contentsOf(tree *merkle.Tree) func(merkle.Hash) bool {
	if v.contents == nil {
		v.contents = make(contentCounts)
		for _, e := range v.tree.All("") {
			v.contents.add(e, 1)
		}
	}
	stored, since := v.contents, make(contentCounts)
	for path := range v.tree.Differences(tree) {
		since.add(v.tree.Get(path), -1)
		since.add(tree.Get(path), 1)
	}
	return func(content merkle.Hash) bool { return stored[content]+since[content] > 0 }
}

// releaseContents frees the snapshots' cached counts of how many files have each content. It keeps them while some
// snapshot has not been played, or has needed them in its last play.
func releaseContents(views map[merkle.NodeID]*view) {
	for _, v := range views {
		if v.lacked || !v.tried {
			return
		}
	}
	for _, v := range views {
		v.contents = nil
	}
}
