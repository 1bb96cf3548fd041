package merkle

import "slices"

// The move of a tree leaves an equal tombstone at each old name. As nodes, these would take as much memory as the
// files. So a list that has nothing else can be folded: it then keeps only the names, and its nodes serve the new ones.
//
// Whoever reads a folded list gets copies of its nodes. A change unfolds it first.
type foldedList struct {
	names     []string // sorted
	tombstone packed
}

// nodes returns the list of a bucket that is not split. The caller must not change the nodes.
func (b *bucket) nodes() []*node {
	if b.folded == nil {
		return b.list
	}
	copies, list := make([]node, b.count), make([]*node, b.count)
	for i, name := range b.folded.names {
		copies[i], list[i] = node{name: name, packed: b.folded.tombstone}, &copies[i]
	}
	return list
}

func (f *foldedList) find(name string) *node {
	if i, ok := slices.BinarySearch(f.names, name); ok {
		return &node{name: f.names[i], packed: f.tombstone}
	}
	return nil
}

// unfold gives a list its nodes back, and reports whether it was folded.
func (b *bucket) unfold() bool {
	if b.folded == nil {
		return false
	}
	b.list, b.folded = b.nodes(), nil
	return true
}

// FoldTombstones lets the tombstones in a directory take less memory, where they are equal. No method shows a
// difference. It counts as a change of the tree for an iteration that is under way.
func (t *Tree) FoldTombstones(dir string) {
	if n := t.at(dir); n != nil && n.below != nil && t.fold(n.below) {
		t.forgetLookups()
	}
}

// fold folds the lists of b that allow it, and reports whether there were any.
func (t *Tree) fold(b *bucket) (folded bool) {
	if b.split != nil {
		for i := range b.split {
			folded = t.fold(&b.split[i]) || folded
		}
		return folded
	}
	if len(b.list) == 0 || b.list[0].kind() != Tombstone {
		return false
	}
	tombstone := b.list[0].packed
	if slices.ContainsFunc(b.list, func(n *node) bool { return n.packed != tombstone || n.below != nil || n.tag != 0 }) {
		return false
	}
	f := &foldedList{make([]string, len(b.list)), tombstone}
	for i, n := range b.list {
		f.names[i], *n = n.name, node{}
	}
	t.freed = append(t.freed, b.list...)
	b.list, b.folded = nil, f
	return true
}
