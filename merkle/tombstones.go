package merkle

import (
	"iter"
	"slices"
)

// CoveredTombstones returns the paths of the tombstones at or below a horizon.
func (t *Tree) CoveredTombstones(horizon Vector) (paths []string) {
	t.top.children().tombstones("", func(dir string, n *node) {
		if n.coveredBy(horizon) {
			paths = append(paths, Join(dir, n.name))
		}
	})
	return paths
}

// DropCovered removes the tombstones at or below the horizon, which every member has seen. It returns their sorted
// names in each directory.
func (t *Tree) DropCovered(horizon Vector) map[string][]string {
	covered := make(map[string][]string)
	t.top.children().tombstones("", func(dir string, n *node) {
		if n.coveredBy(horizon) {
			covered[dir] = append(covered[dir], n.name)
		}
	})
	for dir, names := range covered {
		slices.Sort(names)
		for _, name := range names {
			t.top.below.drop(Join(dir, name))
		}
		t.forgetLookups()
	}
	return covered
}

// HasTombstone reports whether seen covers any tombstone.
func (t *Tree) HasTombstone(seen Vector) bool { return !t.top.children().lacksTombstone(seen) }

func (b *bucket) lacksTombstone(seen Vector) bool {
	return b.sums != nil && b.sums.tombstones == 0 || b.each(func(n *node) bool {
		covered := n.kind() == Tombstone && n.coveredBy(seen)
		return !covered && (n.below == nil || n.below.lacksTombstone(seen))
	})
}

// UnseenTombstones counts the tombstones that seen does not cover, and returns the lowest of their stamps.
func (t *Tree) UnseenTombstones(seen Vector) (count int, oldest Stamp) {
	t.top.children().tombstones("", func(_ string, n *node) {
		if !n.coveredBy(seen) {
			if count++; count == 1 || n.stamp() < oldest {
				oldest = n.stamp()
			}
		}
	})
	return count, oldest
}

// LastDeletions returns the highest stamp that each author has among the tombstones.
func (t *Tree) LastDeletions() (last Vector) {
	t.top.children().tombstones("", func(_ string, n *node) {
		v := t.unpack(n).Version
		last = last.With(v.Author, v.Stamp)
	})
	return last
}

// UnseenIn yields the names in a directory whose tombstones seen does not cover. The tree must not change meanwhile.
func (t *Tree) UnseenIn(dir string, seen Vector) iter.Seq[string] {
	return func(yield func(string) bool) {
		if n := t.at(dir); n != nil {
			n.children().each(func(c *node) bool { return c.kind() != Tombstone || c.coveredBy(seen) || yield(c.name) })
		}
	}
}

// tombstones calls each for every tombstone in and below b, a bucket of the directory dir. It skips subtrees without
// tombstones, because it runs whenever the horizon rises, which is after every edit. each must not keep the node.
func (b *bucket) tombstones(dir string, each func(dir string, n *node)) {
	if b.sums != nil && b.sums.tombstones == 0 {
		return
	}
	if b.split != nil {
		for i := range b.split {
			b.split[i].tombstones(dir, each)
		}
		return
	}
	if b.folded != nil {
		n := &node{packed: b.folded.tombstone}
		for _, n.name = range b.folded.names {
			each(dir, n)
		}
	}
	for _, n := range b.list {
		if n.kind() == Tombstone {
			each(dir, n)
		}
		if n.below != nil {
			n.below.tombstones(Join(dir, n.name), each)
		}
	}
}
