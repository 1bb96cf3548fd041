package locking

import (
	"slices"
	"strings"
)

// This file indexes the Table's claims and last versions by path, so that a search for overlapping claims visits only
// the relevant branch. table.go has the rules.

// A lockNode is one path or name. It has the claims and the last versions for that path, and for the tree below it.
//
// The children are a sorted slice, not a map, so that walks have the same order on all voters.
type lockNode struct {
	parent   *lockNode
	name     string
	children []*lockNode
	held     []entry // sorted by token
	waits    []entry // sorted by seq
	// versions has the version that the last holder left for the path or name itself, and the one for its whole tree:
	// see slot.
	versions [2]*lastVersion
	// Counts for this node and its descendants, so that walks can skip empty branches.
	heldBelow, waitsBelow, versionsBelow int
}

// An entry says that a claim has the node's path, or the whole tree below it, among its scopes.
type entry struct {
	c    *claim
	tree bool
}

// A lockTree has a node for each path or name with a claim or a last version, and for the parents of those paths.
type lockTree struct {
	root  lockNode
	names map[string]*lockNode
	// Cache of the last directory looked up. It is effective because batches are sorted.
	lastDir     string
	lastDirNode *lockNode
}

// find returns the node of s, or nil if there is none.
func (p *lockTree) find(s Scope) *lockNode {
	if s.Kind == Name {
		return p.names[s.Path]
	}
	at := &p.root
	for name, rest := cutName(s.Path); name != "" && at != nil; name, rest = cutName(rest) {
		at = at.child(name)
	}
	return at
}

// make returns the node of s, creating it if needed. A caller that stores nothing there must drop it.
func (p *lockTree) make(s Scope) *lockNode {
	if s.Kind == Name {
		at := p.names[s.Path]
		if at == nil {
			at = &lockNode{name: strings.Clone(s.Path)}
			p.names[at.name] = at
		}
		return at
	}
	if s.Path == "" {
		return &p.root
	}
	at, rest := &p.root, s.Path
	dir := parentDir(s.Path)
	if p.lastDirNode != nil && dir == p.lastDir {
		at, rest = p.lastDirNode, strings.TrimPrefix(s.Path[len(dir):], "/")
	}
	for name, rest := cutName(rest); name != ""; name, rest = cutName(rest) {
		p.lastDirNode = at
		at = at.makeChild(name)
	}
	p.lastDir = dir
	return at
}

// cutName splits the first element off a path.
func cutName(path string) (name, rest string) {
	name, rest, _ = strings.Cut(path, "/")
	return name, rest
}

func (at *lockNode) search(name string) (int, bool) {
	if n := len(at.children); n == 0 || at.children[n-1].name < name {
		return n, false
	}
	return slices.BinarySearchFunc(at.children, name, func(c *lockNode, name string) int { return strings.Compare(c.name, name) })
}

func (at *lockNode) child(name string) *lockNode {
	if i, ok := at.search(name); ok {
		return at.children[i]
	}
	return nil
}

func (at *lockNode) makeChild(name string) *lockNode {
	i, ok := at.search(name)
	if !ok {
		// Clone the name, so that it does not keep the whole command in memory.
		at.children = slices.Insert(at.children, i, &lockNode{parent: at, name: strings.Clone(name)})
	}
	return at.children[i]
}

// drop removes at and its ancestors, as far as they are empty.
func (p *lockTree) drop(at *lockNode) {
	for at.heldBelow == 0 && at.waitsBelow == 0 && at.versionsBelow == 0 && at != &p.root {
		p.lastDirNode = nil
		if at.parent == nil {
			delete(p.names, at.name)
			return
		}
		if i, ok := at.parent.search(at.name); ok && at.parent.children[i] == at {
			at.parent.children = slices.Delete(at.parent.children, i, i+1)
		}
		at = at.parent
	}
}

// count adds to the numbers of held claims, queued claims and recorded versions, in at and in all its ancestors.
func (at *lockNode) count(held, waits, lefts int) {
	for ; at != nil; at = at.parent {
		at.heldBelow += held
		at.waitsBelow += waits
		at.versionsBelow += lefts
	}
}

// insert adds c to the nodes of its scopes.
func (p *lockTree) insert(c *claim) {
	c.treeNodes = make([]*lockNode, len(c.Scopes))
	for i, s := range c.Scopes {
		at := p.make(s)
		c.treeNodes[i] = at
		at.enter(c, s)
	}
}

func (at *lockNode) enter(c *claim, s Scope) {
	if c.Held {
		i := len(at.held)
		for i > 0 && at.held[i-1].c.Token.Compare(c.Token) > 0 {
			i--
		}
		at.held = slices.Insert(at.held, i, entry{c, s.Kind == Tree})
		at.count(1, 0, 0)
		return
	}
	i := len(at.waits)
	for i > 0 && at.waits[i-1].c.seq > c.seq {
		i--
	}
	at.waits = slices.Insert(at.waits, i, entry{c, s.Kind == Tree})
	at.count(0, 1, 0)
}

// remove removes c from all its nodes. It goes backwards, because deleting from the end of a slice of children is
// cheap.
func (p *lockTree) remove(c *claim) {
	for i, v := range slices.Backward(c.treeNodes) {
		p.leave(v, entry{c, c.Scopes[i].Kind == Tree})
	}
	c.treeNodes = nil
}

// leave removes one entry from at.
func (p *lockTree) leave(at *lockNode, e entry) {
	if i := slices.Index(at.held, e); e.c.Held && i >= 0 {
		at.held = slices.Delete(at.held, i, i+1)
		at.count(-1, 0, 0)
	} else if i := slices.Index(at.waits, e); i >= 0 {
		at.waits = slices.Delete(at.waits, i, i+1)
		at.count(0, -1, 0)
	}
	p.drop(at)
}

// entryFilter selects the entries that a walk visits.
type entryFilter uint8

const (
	heldOnes    entryFilter = 1
	waitingOnes entryFilter = 2
	allOnes     entryFilter = 3
)

func (at *lockNode) below(w entryFilter) int {
	n := 0
	if w&heldOnes != 0 {
		n += at.heldBelow
	}
	if w&waitingOnes != 0 {
		n += at.waitsBelow
	}
	return n
}

// overlapping calls each for every claim with a scope that overlaps s, once per such scope, until each returns false.
// It ignores the claims' exclusions.
func (p *lockTree) overlapping(s Scope, w entryFilter, each func(*claim) bool) bool {
	if s.Kind == Name {
		at := p.names[s.Path]
		return at == nil || at.each(w, true, each)
	}
	at := &p.root
	for name, rest := cutName(s.Path); name != ""; name, rest = cutName(rest) {
		if at.below(w) == 0 {
			return true
		}
		if !at.each(w, false, each) {
			return false
		}
		if at = at.child(name); at == nil {
			return true
		}
	}
	if s.Kind == Tree {
		return at.walk(w, each)
	}
	return at.each(w, true, each)
}

// each calls f for the claims at this node. Unless all is set, it visits only claims on the node's whole tree.
func (at *lockNode) each(w entryFilter, all bool, f func(*claim) bool) bool {
	if w&heldOnes != 0 {
		for _, e := range at.held {
			if (all || e.tree) && !f(e.c) {
				return false
			}
		}
	}
	if w&waitingOnes != 0 {
		for _, e := range at.waits {
			if (all || e.tree) && !f(e.c) {
				return false
			}
		}
	}
	return true
}

// walk calls f with the claims at this node and below.
func (at *lockNode) walk(w entryFilter, f func(*claim) bool) bool {
	if at.below(w) == 0 {
		return true
	}
	if !at.each(w, true, f) {
		return false
	}
	for _, c := range at.children {
		if !c.walk(w, f) {
			return false
		}
	}
	return true
}
