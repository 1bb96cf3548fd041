package merkle

import (
	"iter"
	"strings"
)

// A Tree holds the entries of a folder, tombstones included, and the hashes over them. Paths are relative, separated by
// slashes; the folder itself is "" and has no entry. Hashes are computed when asked for, and only where something
// changed. A Tree is not safe for concurrent use.
//
// A directory's hash is over its children's names, kinds and hashes. Up to bucketSize children are hashed as one list;
// more of them are stored in a 16-way trie by the hash of their names, so that one edit among 100,000 entries costs a
// few hashes, and a diff sends what differs. Whether a bucket is split depends only on the number of children, so equal
// sets of entries have equal hashes, whatever their history.
type Tree struct {
	top    node
	packer packer
	names  stringChunks
	spare  []node  // preallocated
	freed  []*node // of folded lists

	// Lookup caches: callers ask for one path several times in a row, and then for its neighbours. So even reading a
	// Tree modifies it.
	lastPath, lastDir lookup // lastPath may have no node: a new path is asked for many times before it is put
	lastName          lookupKey
	got, gotTombstone unpacked         // by unpack
	dirs              map[string]*node // at most cachedDirs
}

// A lookup is a node and the path that led to it. The zero value is empty.
type lookup struct {
	path string
	node *node
}

// An unpacked is an entry in both forms. The zero value is that of no entry.
type unpacked struct {
	packed
	entry *Entry
}

// A node is a name in a directory, with its entry and its children. It has no entry if only descendants are known.
type node struct {
	name string
	packed
	below *bucket // children; nil: none
	tag   Tag
}

// emptyBucket is the bucket of a node without children, and noSums its sums. They are never modified.
var (
	emptyBucket bucket
	noSums      sums
)

func (n *node) children() *bucket {
	if n.below == nil {
		return &emptyBucket
	}
	return n.below
}

// key returns the lookupKey of a name. It is valid until the next call, and keeps its hash if the name is the same.
func (t *Tree) key(name string) *lookupKey {
	if t.lastName.name != name {
		t.lastName = lookupKey{name: name}
	}
	return &t.lastName
}

// touch returns the child of n called name, creating it if necessary, and invalidates the cached sums that lead to it.
func (t *Tree) touch(n *node, name string) *node {
	if n.below == nil {
		n.below = new(bucket)
	}
	w := t.key(name)
	if n.below.prepareChange(w) {
		t.forgetLookups() // they may have copies
	}
	if c := n.below.findBy(w); c != nil {
		return c
	}
	c := t.newNode()
	c.name = t.names.keep(name)
	n.below.insert(c, w, 0)
	return c
}

func (t *Tree) newNode() (n *node) {
	if last := len(t.freed) - 1; last >= 0 {
		n, t.freed[last] = t.freed[last], nil
		t.freed = t.freed[:last]
		return n
	}
	if len(t.spare) == 0 {
		t.spare = make([]node, spareNodes)
	}
	n, t.spare = &t.spare[0], t.spare[1:]
	return n
}

// step splits the first name off a path.
func step(path string) (name, rest string) {
	name, rest, _ = strings.Cut(path, "/")
	return name, rest
}

// at returns the node at a path, nil if there is none.
func (t *Tree) at(path string) *node {
	if path == t.lastPath.path && path != "" {
		return t.lastPath.node
	}
	dir, name := SplitPath(path)
	above := &t.top
	switch {
	case name == "" || path[0] == '/':
		return t.descend(path)
	case dir == "":
	case dir == t.lastDir.path:
		above = t.lastDir.node
	default:
		if above = t.dirAt(dir); above == nil {
			return nil
		}
		t.lastDir = lookup{dir, above}
	}
	t.lastPath = lookup{path, above.children().findBy(t.key(name))}
	return t.lastPath.node
}

// cachedDirs is how many directories a Tree finds without a walk from the top.
const cachedDirs = 4096

// dirAt is descend for a directory.
func (t *Tree) dirAt(dir string) *node {
	n := t.dirs[dir]
	if n != nil {
		return n
	}
	if n = t.descend(dir); n != nil {
		if t.dirs == nil || len(t.dirs) >= cachedDirs {
			t.dirs = make(map[string]*node)
		}
		t.dirs[dir] = n
	}
	return n
}

// forgetLookups empties the caches, after nodes have gone.
func (t *Tree) forgetLookups() {
	t.lastPath, t.lastDir, t.got, t.dirs = lookup{}, lookup{}, unpacked{}, nil
}

// descend is at without the caches.
func (t *Tree) descend(path string) *node {
	n := &t.top
	for path != "" && n != nil {
		var name string
		name, path = step(path)
		n = n.children().find(name)
	}
	return n
}

// Get returns the entry at path, nil if there is none.
func (t *Tree) Get(path string) *Entry {
	n := t.at(path)
	if n == nil {
		return nil
	}
	return t.unpack(n)
}

// unpack returns the entry of n. The tombstones of one operation are equal, and so mostly share their memory.
func (t *Tree) unpack(n *node) *Entry {
	if n.none() {
		return nil
	}
	last := &t.got
	if !n.live() {
		last = &t.gotTombstone
	}
	if n.packed != last.packed {
		*last = unpacked{n.packed, n.entry()}
	}
	return last.entry
}

// Kind returns the kind of the entry at path, 0 if there is none. Unlike Get, it allocates nothing.
func (t *Tree) Kind(path string) Kind {
	if n := t.at(path); n != nil {
		return n.kind()
	}
	return 0
}

// Put sets the entry at path. It keeps no reference to e itself.
func (t *Tree) Put(path string, e *Entry) {
	dir, name := SplitPath(path)
	n := t.touchDir(dir)
	if name != "" {
		n = t.touch(n, name)
	}
	n.packed = t.packer.pack(e)
	t.lastPath = lookup{path, n}
}

// touchDir is touch for all names of a path.
func (t *Tree) touchDir(dir string) *node {
	known := t.lastDir.node
	if dir != t.lastDir.path {
		known = t.dirs[dir]
	}
	if dir != "" && known != nil && known.below != nil && known.below.sums == nil {
		return known // its sums are already invalid, so those of its ancestors are too
	}
	n := &t.top
	for rest := dir; rest != ""; {
		var name string
		name, rest = step(rest)
		n = t.touch(n, name)
	}
	t.lastDir = lookup{dir, n}
	return n
}

// Remove deletes the entry at path without leaving a tombstone. Entries below it stay.
func (t *Tree) Remove(path string) {
	if path != "" && t.at(path) != nil {
		t.top.below.drop(path)
		t.forgetLookups()
	}
}

func (b *bucket) drop(path string) {
	name, rest := step(path)
	w := &lookupKey{name: name}
	b.prepareChange(w)
	n := b.findBy(w)
	if rest == "" {
		n.packed = packed{}
	} else {
		n.below.drop(rest)
	}
	if n.below != nil && n.below.count == 0 {
		n.below = nil
	}
	if n.none() && n.below == nil {
		b.remove(w, 0)
	}
}

// Root returns the summary of the whole tree.
func (t *Tree) Root() Summary { return t.top.children().summed().summary() }

// Below returns the summary of everything below path, excluding path itself.
func (t *Tree) Below(path string) Summary {
	if n := t.at(path); n != nil {
		return n.children().summed().summary()
	}
	return Summary{}
}

// State returns the hash of path's entry and everything below it, computed as for a directory with one unnamed child. A
// move or a recursive deletion identifies a subtree by it.
func (t *Tree) State(path string) Hash {
	n := t.at(path)
	if n == nil {
		return Hash{}
	}
	return listDomain.sum(appendItem(nil, "", n.hash(), n.children().summed().state))
}

// HasLive reports whether there is a live entry below path.
func (t *Tree) HasLive(path string) bool {
	n := t.at(path)
	return n != nil && n.children().summed().live() > 0
}

// Children yields the names and entries of the directory at path, in no order; an entry is nil where only something
// below the name is known. The tree must not change meanwhile.
func (t *Tree) Children(path string) iter.Seq2[string, *Entry] {
	return func(yield func(string, *Entry) bool) {
		if n := t.at(path); n != nil {
			n.children().each(func(c *node) bool { return yield(c.name, c.entry()) })
		}
	}
}

// All yields every path below path with its entry, a directory before its contents. The tree must not change meanwhile.
func (t *Tree) All(path string) iter.Seq2[string, *Entry] {
	return func(yield func(string, *Entry) bool) {
		if n := t.at(path); n != nil {
			t.walk(n, path, func(below string, c *node) bool { return yield(below, t.unpack(c)) })
		}
	}
}

// Paths yields the paths of All for the whole tree.
func (t *Tree) Paths() iter.Seq[string] { return t.PathsBelow("") }

// PathsBelow yields the paths of All.
func (t *Tree) PathsBelow(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if n := t.at(path); n != nil {
			t.walk(n, path, func(below string, _ *node) bool { return yield(below) })
		}
	}
}

// walk yields the nodes with entries below n. It fills the lookup cache: callers usually ask about each path next.
func (t *Tree) walk(n *node, path string, yield func(string, *node) bool) bool {
	return n.children().each(func(c *node) bool {
		p := Join(path, c.name)
		if !c.none() {
			if t.lastPath = (lookup{p, c}); !yield(p, c) {
				return false
			}
		}
		return c.below == nil || t.walk(c, p, yield)
	})
}

// Join joins the path of a directory, "" for the folder itself, and a name.
func Join(dir, name string) string {
	if dir == "" {
		return name
	}
	return dir + "/" + name
}

// SplitPath is the reverse of Join.
func SplitPath(path string) (dir, name string) {
	if i := strings.LastIndexByte(path, '/'); i >= 0 {
		return path[:i], path[i+1:]
	}
	return "", path
}
