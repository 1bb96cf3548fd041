package merkle

import (
	"iter"
	"slices"
	"strings"
)

// bucketSize is the most children that one list holds. Part of the format, since hashes depend on it.
const bucketSize = 64

// A bucket is a list of nodes sorted by name, or, with more than bucketSize of them, sixteen buckets.
type bucket struct {
	list   []*node
	folded *foldedList // instead of list
	split  *[16]bucket
	count  int
	sums   *sums // nil: to be computed, or empty
}

// nameHash returns the nibbles that lead to a name's bucket.
func nameHash(name string) Hash { return nameDomain.sum([]byte(name)) }

func nibble(h Hash, depth int) int { return int(h[depth/2]>>(4*(1-depth%2))) & 15 }

// A lookupKey is a name that is being looked up. It is hashed at most once, when the lookup reaches a trie.
type lookupKey struct {
	name   string
	hash   Hash
	hashed bool
}

func (w *lookupKey) nibble(depth int) int {
	if !w.hashed {
		w.hash, w.hashed = nameHash(w.name), true
	}
	return nibble(w.hash, depth)
}

func (b *bucket) find(name string) *node { return b.findBy(&lookupKey{name: name}) }

func (b *bucket) findBy(w *lookupKey) *node {
	for depth := 0; b.split != nil; depth++ {
		b = &b.split[w.nibble(depth)]
	}
	if b.folded != nil {
		return b.folded.find(w.name)
	}
	if i, ok := indexOf(b.list, w.name); ok {
		return b.list[i]
	}
	return nil
}

func indexOf(list []*node, name string) (int, bool) {
	return slices.BinarySearchFunc(list, name, func(n *node, name string) int { return strings.Compare(n.name, name) })
}

// spareNodes is how many nodes are allocated at a time: 4 KiB. Long-lived nodes scattered among short-lived objects
// would keep whole pages from being freed.
const spareNodes = 46

// prepareChange drops the sums on the way to a name, and unfolds its list. It reports whether that was folded.
func (b *bucket) prepareChange(w *lookupKey) bool {
	b.sums = nil
	for depth := 0; b.split != nil; depth++ {
		b = &b.split[w.nibble(depth)]
		b.sums = nil
	}
	return b.unfold()
}

// insert adds a node, after prepareChange.
func (b *bucket) insert(n *node, w *lookupKey, depth int) {
	b.count++
	b.sums = nil
	if b.split == nil && b.count > bucketSize {
		b.split = new([16]bucket)
		for _, old := range b.list {
			to := &lookupKey{name: old.name}
			b.split[to.nibble(depth)].insert(old, to, depth+1)
		}
		b.list = nil
	}
	if b.split != nil {
		b.split[w.nibble(depth)].insert(n, w, depth+1)
		return
	}
	i, _ := indexOf(b.list, n.name)
	b.list = slices.Insert(b.list, i, n)
}

// remove takes a name, which must be there, out of b, after prepareChange.
func (b *bucket) remove(w *lookupKey, depth int) {
	b.count--
	b.sums = nil
	if b.split == nil {
		i, _ := indexOf(b.list, w.name)
		b.list = slices.Delete(b.list, i, i+1)
		return
	}
	b.split[w.nibble(depth)].remove(w, depth+1)
	if b.count <= bucketSize {
		b.list = slices.SortedFunc(b.all(), func(a, c *node) int { return strings.Compare(a.name, c.name) })
		b.split = nil
	}
}

// all yields the nodes of b; sorted by name where b is one list.
func (b *bucket) all() iter.Seq[*node] {
	return func(yield func(*node) bool) { b.each(yield) }
}

func (b *bucket) each(yield func(*node) bool) bool {
	if b.split != nil {
		for i := range b.split {
			if !b.split[i].each(yield) {
				return false
			}
		}
		return true
	}
	for _, n := range b.nodes() {
		if !yield(n) {
			return false
		}
	}
	return true
}
