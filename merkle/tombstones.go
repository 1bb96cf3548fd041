package merkle

// CoveredTombstones returns the paths of the tombstones at or below a horizon.
func (t *Tree) CoveredTombstones(horizon Vector) (paths []string) {
	t.top.children().tombstones("", func(dir string, n *node) {
		if horizon.Covers(n.shared.version().Vector) {
			paths = append(paths, Join(dir, n.name))
		}
	})
	return paths
}

// DropTombstones removes the tombstones at or below the horizon, which every member has seen, and returns their paths.
func (t *Tree) DropTombstones(horizon Vector) []string {
	gone := t.CoveredTombstones(horizon)
	for _, path := range gone {
		t.top.below.drop(path)
		t.forgetLookups()
	}
	return gone
}

// HasTombstone reports whether seen covers any tombstone.
func (t *Tree) HasTombstone(seen Vector) bool { return !t.top.children().lacksTombstone(seen) }

func (b *bucket) lacksTombstone(seen Vector) bool {
	return b.sums != nil && b.sums.tombstones == 0 || b.each(func(n *node) bool {
		covered := n.kind() == Tombstone && seen.Covers(n.shared.version().Vector)
		return !covered && (n.below == nil || n.below.lacksTombstone(seen))
	})
}

// UnseenTombstones counts the tombstones that seen does not cover, and returns the lowest of their stamps.
func (t *Tree) UnseenTombstones(seen Vector) (count int, oldest Stamp) {
	t.top.children().tombstones("", func(_ string, n *node) {
		if v := n.shared.version(); !seen.Covers(v.Vector) {
			if count++; count == 1 || v.Stamp < oldest {
				oldest = v.Stamp
			}
		}
	})
	return count, oldest
}

// tombstones calls each for every tombstone in and below b, a bucket of the directory dir. It skips subtrees without
// tombstones, because it runs whenever the horizon rises, which is after every edit.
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
	for _, n := range b.list {
		if n.kind() == Tombstone {
			each(dir, n)
		}
		if n.below != nil {
			n.below.tombstones(Join(dir, n.name), each)
		}
	}
}
