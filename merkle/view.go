package merkle

import (
	"slices"
	"strings"
)

// A View shows a Tree without some of its tombstones. Its hashes and levels are those of a tree that has dropped them.
// It follows the changes of the tree, and costs nothing where that has no tombstones.
type View struct {
	tree  *Tree
	hides func(change Component) bool
	sums  map[Hash]viewSum // by the state hash of a bucket
}

// A viewSum is the state hash of a bucket in a View, and its number of children there.
type viewSum struct {
	state Hash
	count int
}

// Without returns the view without the tombstones of the changes for which hides is true. That must always give the
// same answer for one change.
func (t *Tree) Without(hides func(change Component) bool) *View {
	return &View{tree: t, hides: hides, sums: make(map[Hash]viewSum)}
}

// leavesOut reports whether the view lacks an entry, which may be nil.
func (v *View) leavesOut(e *Entry) bool {
	return e != nil && !e.Live() && v.hides(Component{e.Version.Author, e.Version.Stamp})
}

// Root returns the summary of the whole tree, with the state hash of the view.
func (v *View) Root() Summary {
	root := v.tree.Root()
	if len(v.sums) > 1024+4*(root.Tombstones+root.Dirs) { // most are of earlier states
		clear(v.sums)
	}
	root.State = v.sum(v.tree.top.children()).state
	return root
}

// Level is like Tree.Level.
func (v *View) Level(p BucketID) Level {
	l := Level{BucketID: p}
	switch b, exact := v.tree.bucketAt(p); {
	case b == nil:
	case exact && v.sum(b).count > bucketSize:
		l.Branches = new([16]Hash)
		for i := range b.split {
			l.Branches[i] = v.sum(&b.split[i]).state
		}
	default:
		l.Items = slices.DeleteFunc(v.items(b), func(item Item) bool { return !exact && !(&node{name: item.Name}).under(p.Prefix) })
	}
	return l
}

func (v *View) sum(b *bucket) viewSum {
	whole := b.summed()
	if whole.tombstones == 0 {
		return viewSum{whole.state, b.count}
	}
	s, known := v.sums[whole.state]
	if known {
		return s
	}
	var hashed []byte
	for i := 0; b.split != nil && i < len(b.split); i++ {
		branch := v.sum(&b.split[i])
		hashed, s.count = append(hashed, branch.state[:]...), s.count+branch.count
	}
	if s.count > bucketSize {
		s.state = trieDomain.sum(hashed)
	} else if items := v.items(b); len(items) > 0 {
		hashed = hashed[:0]
		for _, item := range items {
			hashed = appendItem(hashed, item.Name, item.Entry, item.Below)
		}
		s = viewSum{listDomain.sum(hashed), len(items)}
	}
	v.sums[whole.state] = s
	return s
}

// items returns the children that a bucket has in the view, by name.
func (v *View) items(b *bucket) (items []Item) {
	if b.split != nil {
		for i := range b.split {
			if v.sum(&b.split[i]).count > 0 {
				items = append(items, v.items(&b.split[i])...)
			}
		}
		slices.SortFunc(items, func(a, b Item) int { return strings.Compare(a.Name, b.Name) })
		return items
	}
	for _, n := range b.nodes() {
		item := Item{Name: n.name, Below: v.sum(n.children()).state}
		if n.live() || !v.leavesOut(v.tree.unpack(n)) {
			item.Entry = n.hash()
		}
		if !item.Entry.IsZero() || !item.Below.IsZero() {
			items = append(items, item)
		}
	}
	return items
}
