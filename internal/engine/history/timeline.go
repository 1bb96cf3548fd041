package history

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unique"

	"resonate/internal/folder/audit"
	"resonate/merkle"
)

// A state is what a path held from some time on, by the audit.
type state struct {
	since   time.Time
	kind    merkle.Kind       // Tombstone: nothing
	content audit.ContentHash // of a file
	own     bool              // a change made here led to it
	extends bool              // the state before was only a part of it
	begun   int64             // as in an audit.Record

	by unique.Handle[merkle.NodeID] // of a Tombstone: the other node that has deleted the file, if any

	change change // the earliest that may have ended the state before

	from      *ref   // of what came by a move: its state before. That of a Tombstone has moved with its directory
	to        *ref   // of a Tombstone that a move has left: where the file went
	carriedTo string // of any other Tombstone: its path after a move of its directory
}

// A change is a merkle.Component in less space. The zero node is this one, and the zero stamp is unknown.
type change struct {
	node  unique.Handle[merkle.NodeID]
	stamp merkle.Stamp
}

func changeOf(rec *audit.Record) change {
	c := cmp.Or(rec.Missed, merkle.Component{Node: cmp.Or(rec.Author, rec.Peer), Stamp: rec.Stamp})
	return change{unique.Make(c.Node), c.Stamp}
}

func (s state) live() bool { return s.kind != merkle.Tombstone }

// hasPart reports whether a version that this node has missed was only a part of s.
func (s state) hasPart(v version) bool { return s.begun != 0 && v.MTime.UnixNano() >= s.begun }

// movedTo returns the path to which a move has taken the file, or "".
func (s state) movedTo() string {
	if s.to == nil {
		return ""
	}
	return s.to.path
}

// A timeline is the states of a path, the oldest first.
type timeline []state

// A replayedLog is the audit, or an excerpt of it, replayed: a timeline for each path.
type replayedLog struct {
	root     node
	begins   time.Time // of the first record
	complete bool      // no record is lacking, so a path that is not mentioned did not exist
	written  []uint64  // the prefix of each content that has come to a path other than by a move
}

// A node is a path in a past.
type node struct {
	name     string
	states   timeline
	children map[string]*node
	inOrder  []*node // the children as they were added, which is how they lie in memory
	whole    bool    // it was moved or deleted with all below it, which the audit may never have listed

	isDue [sweeps]bool    // it is in its parent's due
	due   [sweeps][]*node // the children that the next sweep has to visit
}

// A sweep is an operation on a whole directory. It visits only what was mentioned since the last one of its kind: a
// directory that is filled and emptied again and again has had many more names than it has.
type sweep int

const (
	removing sweep = iota
	moving
	sweeps
)

func (p *replayedLog) replay(rec *audit.Record) {
	s := state{since: rec.Time, kind: rec.What, content: rec.Content, own: rec.Kind == audit.Published, change: changeOf(rec)}
	s.extends, s.begun = rec.Extends, rec.Begun
	if author := cmp.Or(rec.Author, rec.Peer); !s.live() && !author.IsZero() {
		s.by = unique.Make(author)
	}
	switch {
	case rec.Kind == audit.Conflict && rec.Other != "": // a deletion that a lock has undone leaves no copy
		p.add(p.make(rec.Other), s)
	case rec.Kind != audit.Published && rec.Kind != audit.Applied && rec.Kind != audit.Recovered:
	case rec.Other != "":
		p.move(rec.Other, rec.Path, s)
	case rec.Count > 0:
		top := p.make(rec.Path)
		top.whole = true
		top.sweep(removing, rec.Path, func(_ string, n *node) {
			if n == top || len(n.states) > 0 {
				p.add(n, s)
			}
		})
	default:
		p.add(p.make(rec.Path), s)
	}
}

// move replays a move with all below it. s is the new state of to, without its content.
func (p *replayedLog) move(from, to string, s state) {
	var paths []string
	p.make(from).sweep(moving, from, func(path string, _ *node) { paths = append(paths, path) })
	for _, path := range paths {
		target := to + path[len(from):]
		switch last, ok := p.of(path).last(); {
		case ok && last.live():
			p.rename(path, target, state{since: s.since, kind: last.kind, content: last.content, own: s.own, change: s.change})
		case path == from:
			p.rename(path, target, s)
		case ok && last.to == nil:
			p.carryDeletion(path, target)
		}
	}
	p.make(to).whole = true
}

// rename replays the move of one path, which gives target the state s.
func (p *replayedLog) rename(path, target string, s state) {
	source, n := p.make(path), p.make(target)
	s.from = &ref{path, len(source.states) - 1}
	p.add(n, s)
	p.add(source, state{since: s.since, kind: merkle.Tombstone, own: s.own, change: s.change, to: &ref{target, len(n.states) - 1}})
}

// carryDeletion makes what was deleted at path count as deleted at target, where its directory has moved.
func (p *replayedLog) carryDeletion(path, target string) {
	states := p.make(path).states // the next move carries it, too
	deleted := &states[len(states)-1]
	there, known := p.of(target).last()
	if isNewer := known && (there.live() || there.since.After(deleted.since)); isNewer {
		return
	}
	n := p.make(target)
	n.states = append(n.states, state{since: deleted.since, kind: merkle.Tombstone, own: deleted.own, by: deleted.by, from: &ref{path, len(states) - 1}})
	deleted.carriedTo = target
}

// add appends a state, unless only metadata have changed. The audit has no targets, so each link is another.
func (p *replayedLog) add(n *node, s state) {
	if last, ok := n.states.last(); ok && last.kind == s.kind && last.content == s.content && s.kind != merkle.Symlink {
		return
	}
	n.states = append(n.states, s)
	if s.kind == merkle.File && s.from == nil {
		p.written = append(p.written, prefixOf(s.content))
	}
}

// make returns the node of a path, and adds it if need be. The next sweeps will visit it.
func (p *replayedLog) make(path string) *node {
	n := &p.root
	for name := range strings.SplitSeq(path, "/") {
		n = n.mention(name)
	}
	return n
}

// mention is past.make for a child of n.
func (n *node) mention(name string) *node {
	child := n.children[name]
	if child == nil {
		if n.children == nil {
			n.children = make(map[string]*node)
		}
		child = &node{name: strings.Clone(name)}
		n.children[child.name], n.inOrder = child, append(n.inOrder, child)
	}
	for s := range sweeps {
		if !child.isDue[s] {
			child.isDue[s], n.due[s] = true, append(n.due[s], child)
		}
	}
	return child
}

// find returns the node of a path, or an empty one. whole is set if a directory above it was moved or deleted as one.
func (p *replayedLog) find(path string) (n *node, whole bool) {
	if n = &p.root; path == "" {
		return n, false
	}
	for name := range strings.SplitSeq(path, "/") {
		whole = whole || n.whole
		if n = n.children[name]; n == nil {
			return new(node), whole
		}
	}
	return n, whole
}

// of returns the timeline of a path.
func (p *replayedLog) of(path string) timeline {
	n, _ := p.find(path)
	return n.states
}

// walk visits n, whose path is given, and all below it.
func (n *node) walk(path string, visit func(string, *node)) {
	visit(path, n)
	for _, child := range n.inOrder {
		child.walk(merkle.Join(path, child.name), visit)
	}
}

// sweep is like walk, but below n it visits only what is due.
func (n *node) sweep(s sweep, path string, visit func(string, *node)) {
	visit(path, n)
	for _, child := range n.due[s] {
		child.isDue[s] = false
		child.sweep(s, merkle.Join(path, child.name), visit)
	}
	n.due[s] = nil
}

func (t timeline) last() (state, bool) {
	if len(t) == 0 {
		return state{}, false
	}
	return t[len(t)-1], true
}

// at returns the index of the state at a time, or -1 if the timeline begins later.
func (t timeline) at(when time.Time) int {
	i := len(t) - 1
	for i >= 0 && t[i].since.After(when) {
		i--
	}
	return i
}

// had reports whether the path ever had a content.
func (t timeline) had(content audit.ContentHash) bool {
	return slices.ContainsFunc(t, func(s state) bool { return s.kind == merkle.File && s.content == content })
}
