package merkle

import (
	"container/heap"
	"iter"
	"strings"
)

// Names yields the names in the directory at path, in no order, including those that have only descendants and no
// entry. The tree must not change meanwhile.
func (t *Tree) Names(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if n := t.at(path); n != nil {
			n.children().each(func(c *node) bool { return yield(c.name) })
		}
	}
}

// LiveNames is Names without what is deleted. It also yields whether each name is a directory.
func (t *Tree) LiveNames(path string) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		if n := t.at(path); n != nil {
			n.children().each(func(c *node) bool {
				if c.live() {
					return yield(c.name, c.kind() == Dir)
				}
				return c.children().summed().live() == 0 || yield(c.name, true)
			})
		}
	}
}

// Parents yields path and the paths below it, as far as they have children. The tree must not change meanwhile.
func (t *Tree) Parents(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if n := t.at(path); n != nil && n.below != nil {
			n.parents(path, yield)
		}
	}
}

func (n *node) parents(path string, yield func(string) bool) bool {
	return yield(path) && n.below.each(func(c *node) bool { return c.below == nil || c.parents(Join(path, c.name), yield) })
}

// A Listing selects a part of a tree to list. To read it in pages, set After to the last path of the previous page.
type Listing struct {
	Path    string // list the paths below this one; "" for the whole folder
	After   string // start after this path, which is below Path; "" for the beginning
	Depth   int    // number of levels below Path; 0 for all
	Deleted bool   // include tombstones
}

// List yields the paths and entries that l selects. A directory comes before its contents, and names are in byte order.
// The entry is nil for a path that has only descendants. Starting in the middle costs a walk along After, and in a
// large directory a search of each of its lists. The tree must not change meanwhile.
func (t *Tree) List(l Listing) iter.Seq2[string, *Entry] {
	return func(yield func(string, *Entry) bool) {
		n := t.at(l.Path)
		if n == nil {
			return
		}
		after := l.After
		if l.Path != "" {
			after = strings.TrimPrefix(strings.TrimPrefix(after, l.Path), "/")
		}
		l.list(n, l.Path, after, 1, yield)
	}
}

// list yields the contents of dir, whose path is path, starting after the relative path after. depth is that of dir's
// children.
func (l *Listing) list(dir *node, path, after string, depth int, yield func(string, *Entry) bool) bool {
	name, rest := step(after)
	deeper := l.Depth == 0 || depth < l.Depth
	if name != "" && deeper {
		if n := dir.children().find(name); n != nil && l.shown(n) && !l.list(n, Join(path, name), rest, depth+1, yield) {
			return false
		}
	}
	for n := range dir.children().after(name) {
		if !l.shown(n) {
			continue
		}
		p := Join(path, n.name)
		if (n.none() || n.live() || l.Deleted) && !yield(p, n.entry()) {
			return false
		}
		if deeper && !l.list(n, p, "", depth+1, yield) {
			return false
		}
	}
	return true
}

// shown reports whether n or something below it is to be listed.
func (l *Listing) shown(n *node) bool {
	return l.Deleted || n.live() || n.children().summed().names > 0
}

// after yields the nodes of b whose names come after name, in their order: the lists of the trie are merged.
func (b *bucket) after(name string) iter.Seq[*node] {
	return func(yield func(*node) bool) {
		var h tails
		b.tails(name, &h)
		heap.Init(&h)
		for len(h) > 0 {
			if !yield(h[0][0]) {
				return
			}
			if h[0] = h[0][1:]; len(h[0]) == 0 {
				heap.Pop(&h)
			} else {
				heap.Fix(&h, 0)
			}
		}
	}
}

// tails adds to h what each list of b holds after name.
func (b *bucket) tails(name string, h *tails) {
	if b.split != nil {
		for i := range b.split {
			b.split[i].tails(name, h)
		}
		return
	}
	list := b.nodes()
	i, found := indexOf(list, name)
	if found {
		i++
	}
	if i < len(list) {
		*h = append(*h, list[i:])
	}
}

// tails is a heap of sorted lists that are not empty, the one with the least name first.
type tails [][]*node

func (h tails) Len() int           { return len(h) }
func (h tails) Less(i, j int) bool { return h[i][0].name < h[j][0].name }
func (h tails) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *tails) Push(x any)        { *h = append(*h, x.([]*node)) }

func (h *tails) Pop() any {
	old := *h
	last := old[len(old)-1]
	*h = old[:len(old)-1]
	return last
}
