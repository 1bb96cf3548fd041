package storesync

import (
	"maps"
	"slices"

	"resonate/merkle"
)

// A play has two questions about whole trees. A view keeps the answers, and updates them with each record.

// An expiry has the tombstones of a view that a horizon covers.
type expiry struct {
	horizon merkle.Vector
	paths   map[string]bool // nil: no play has asked yet
}

// at returns the tombstones of the view's tree that a horizon covers.
func (x *expiry) at(tree *merkle.Tree, horizon merkle.Vector) []string {
	if x.paths == nil || !x.horizon.Equal(horizon) {
		x.horizon, x.paths = horizon, make(map[string]bool)
		for _, path := range coveredTombstones(tree, horizon) {
			x.paths[path] = true
		}
	}
	return slices.Collect(maps.Keys(x.paths))
}

// note takes the new entry of a path, or nil.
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

// add counts an entry, which may be nil, n times more.
func (c contentCounts) add(e *merkle.Entry, n int32) {
	if e == nil {
		return
	}
	if c[e.Content] += n; c[e.Content] == 0 {
		delete(c, e.Content)
	}
}

// contentsOf returns a test for whether a tree has a content at any path. It counts the contents of v once, and then
// looks only at where the tree differs from v. No play may have changed v.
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

// releaseContents frees the counts of contentsOf, unless the last play of one of the views has used them.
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
