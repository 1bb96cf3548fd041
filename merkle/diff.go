package merkle

import (
	"fmt"
	"iter"
	"strings"
)

// A BucketID names a bucket of a tree: a directory, and the nibbles (0 to 15) on the way into its trie, none for the
// directory itself.
type BucketID struct {
	Dir    string
	Prefix string // one byte a nibble
}

// An Item is one child in a Level: its name, the hash of its entry, zero for none, and the state hash below it. A
// peer may send only the first 8 bytes of each.
type Item struct {
	Name         string
	Entry, Below Hash
}

// A Level is the bucket at a BucketID, as sent to a peer: a list of items, or the hashes of sixteen branches.
type Level struct {
	BucketID
	Items    []Item    // at most bucketSize
	Branches *[16]Hash // nil for a list
}

// MaxItems is the most items that a Level holds.
const MaxItems = bucketSize

// bucketAt returns the bucket at p. If the trie is not that deep, it returns the list that contains p's names among
// others, and exact is false. It returns nil for an unknown directory or an invalid prefix.
func (t *Tree) bucketAt(p BucketID) (b *bucket, exact bool) {
	n := t.at(p.Dir)
	if n == nil || p.check() != nil {
		return nil, false
	}
	b = n.children()
	for i := range len(p.Prefix) {
		if b.split == nil {
			return b, false
		}
		b = &b.split[p.Prefix[i]]
	}
	return b, true
}

// Level returns the bucket at p. The trie may no longer be that deep, if the tree has changed since the peer learned of
// p. Level then lists the names that would be in that bucket, so a known name never looks absent.
func (t *Tree) Level(p BucketID) Level {
	l := Level{BucketID: p}
	if b, exact := t.bucketAt(p); exact && b.split != nil {
		l.Branches = new([16]Hash)
		for i := range b.split {
			l.Branches[i] = b.split[i].summed().state
		}
		return l
	}
	for n := range t.within(p) {
		l.Items = append(l.Items, n.item())
	}
	return l
}

func (n *node) item() Item {
	return Item{n.name, n.hash(), n.children().summed().state}
}

// A Step is the result of comparing one Level of a peer with the local tree.
type Step struct {
	Ask      []BucketID // levels to ask the peer for
	Entries  []string   // paths whose entries differ; request them from the peer
	Subtrees []string   // directories unknown here; request everything below them
	Absent   []string   // paths with an entry here, where the peer has none
}

// Compare compares a level of a peer's tree with t. Starting at the folder's root and following every Step.Ask finds
// each difference once. A level from a peer must have passed Check.
func (t *Tree) Compare(theirs Level) Step {
	var s Step
	if theirs.Branches == nil {
		t.compareList(theirs, &s)
		return s
	}
	mine := t.Level(theirs.BucketID)
	for i, h := range theirs.Branches {
		if mine.Branches == nil || h != mine.Branches[i] { // a list here is compared with each of their branches
			t.branch(BucketID{theirs.Dir, theirs.Prefix + string(rune(i))}, h, &s)
		}
	}
	return s
}

// branch follows a branch of the peer's trie that differs from what is here.
func (t *Tree) branch(p BucketID, theirs Hash, s *Step) {
	if !theirs.IsZero() {
		s.Ask = append(s.Ask, p)
		return
	}
	for n := range t.within(p) {
		t.absent(n, Join(p.Dir, n.name), s)
	}
}

// within yields the children whose place in the trie begins with the prefix of p, however deep the local trie is.
func (t *Tree) within(p BucketID) iter.Seq[*node] {
	return func(yield func(*node) bool) {
		if b, exact := t.bucketAt(p); b != nil {
			b.each(func(c *node) bool { return !exact && !c.under(p.Prefix) || yield(c) })
		}
	}
}

func (n *node) under(prefix string) bool {
	at := nameHash(n.name)
	for i := range len(prefix) {
		if nibble(at, i) != int(prefix[i]) {
			return false
		}
	}
	return true
}

func (t *Tree) compareList(theirs Level, s *Step) {
	dir := t.at(theirs.Dir)
	known := make(map[string]bool, len(theirs.Items))
	for _, item := range theirs.Items {
		known[item.Name] = true
		path := Join(theirs.Dir, item.Name)
		var n *node
		if dir != nil {
			n = dir.children().find(item.Name)
		}
		if n == nil {
			n = &node{}
		}
		switch {
		case item.Entry.standsFor(n.hash()):
		case item.Entry.IsZero():
			s.Absent = append(s.Absent, path)
		default:
			s.Entries = append(s.Entries, path)
		}
		below := n.children().summed().state
		switch {
		case item.Below.standsFor(below):
		case item.Below.IsZero():
			t.absentIn(n.children(), path, s)
		case below.IsZero():
			s.Subtrees = append(s.Subtrees, path)
		default:
			s.Ask = append(s.Ask, BucketID{Dir: path})
		}
	}
	for n := range t.within(theirs.BucketID) {
		if !known[n.name] {
			t.absent(n, Join(theirs.Dir, n.name), s)
		}
	}
}

// standsFor reports whether the hash of an item is full, or its first 8 bytes followed by zeros.
func (h Hash) standsFor(full Hash) bool {
	return h == full || [8]byte(h[:]) == [8]byte(full[:]) && [HashSize - 8]byte(h[8:]) == [HashSize - 8]byte{}
}

func (t *Tree) absentIn(b *bucket, dir string, s *Step) {
	for n := range b.all() {
		t.absent(n, Join(dir, n.name), s)
	}
}

func (t *Tree) absent(n *node, path string, s *Step) {
	if !n.none() {
		s.Absent = append(s.Absent, path)
	}
	t.absentIn(n.children(), path, s)
}

// check validates the prefix of p. The last nibble of a hash never leads to branches.
func (p BucketID) check() error {
	if len(p.Prefix) >= 2*HashSize || strings.ContainsFunc(p.Prefix, func(r rune) bool { return r > 15 }) {
		return fmt.Errorf("trie prefix %q: %w", p.Prefix, ErrFormat)
	}
	return nil
}

// Check validates a level from a peer.
func (l Level) Check() error {
	if err := l.BucketID.check(); err != nil {
		return err
	}
	if len(l.Items) > MaxItems || (len(l.Items) > 0 && l.Branches != nil) {
		return fmt.Errorf("level of %d items: %w", len(l.Items), ErrFormat)
	}
	for i, item := range l.Items {
		if !isName(item.Name) || (i > 0 && l.Items[i-1].Name >= item.Name) {
			return fmt.Errorf("item %q is out of order or has an invalid name: %w", item.Name, ErrFormat)
		}
	}
	return nil
}

// isName reports whether s can be the name of a file.
func isName(s string) bool {
	return s != "" && s != "." && s != ".." && !strings.ContainsAny(s, "/\x00")
}
