package history

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"resonate/audit"
	"resonate/folder"
	"resonate/merkle"
)

// A state is what a path held from some time on, by the audit.
type state struct {
	since   time.Time
	kind    merkle.Kind       // Tombstone: nothing
	content audit.ContentHash // of a file
	own     bool              // a change made here led to it
	movedTo string            // of a Tombstone
}

func (s state) live() bool { return s.kind != merkle.Tombstone }

// A timeline is the states of a path, the oldest first.
type timeline []state

// A past is the audit, replayed: a timeline for each path at and below a scope.
type past struct {
	root     node
	inScope  func(string) bool
	begins   time.Time // of the first record
	complete bool      // no record is lacking, so a path that is not mentioned did not exist
}

// A node is a path in a past. Outside the scope it has only its last state, for what is moved in from there.
type node struct {
	states   timeline
	children map[string]*node
	whole    bool // it was moved or deleted with all below it, which the audit may never have listed
}

// readPast replays the audit for the paths at and below scope.
func readPast(h Host, scope string) (*past, error) {
	p := &past{inScope: folder.Below(scope)}
	v, err := h.ReadAudit(func(it audit.Item) error {
		if p.begins.IsZero() {
			p.begins, p.complete = it.Time, it.Number == 1
		}
		p.replay(&it.Record)
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	p.complete = p.complete && v.Broken == nil
	return p, err
}

func (p *past) replay(rec *audit.Record) {
	s := state{since: rec.Time, kind: rec.What, content: rec.Content, own: rec.Kind == audit.Published}
	switch {
	case rec.Kind == audit.Lost:
		p.complete = false
	case rec.Kind == audit.Conflict:
		p.add(rec.Other, p.make(rec.Other), s)
	case rec.Kind != audit.Published && rec.Kind != audit.Applied && rec.Kind != audit.Recovered:
	case rec.Other != "":
		p.move(rec.Other, rec.Path, s)
	case rec.Count > 0:
		top := p.make(rec.Path)
		top.whole = true
		top.walk(rec.Path, func(path string, n *node) {
			if n == top || len(n.states) > 0 {
				p.add(path, n, s)
			}
		})
	default:
		p.add(rec.Path, p.make(rec.Path), s)
	}
}

// move replays a move with all below it. s is the new state of to, without its content.
func (p *past) move(from, to string, s state) {
	moved := map[string]state{to: s}
	top := p.make(from)
	top.walk(from, func(path string, n *node) {
		target := to + path[len(from):]
		if last, ok := n.states.last(); ok && last.live() {
			moved[target] = state{since: s.since, kind: last.kind, content: last.content, own: s.own}
		} else if n != top {
			return
		}
		p.add(path, n, state{since: s.since, kind: merkle.Tombstone, own: s.own, movedTo: target})
	})
	for path, s := range moved {
		p.add(path, p.make(path), s)
	}
	p.make(to).whole = true
}

// add appends a state, unless only metadata have changed. The audit has no targets, so each link is another.
func (p *past) add(path string, n *node, s state) {
	last, ok := n.states.last()
	switch {
	case ok && last.kind == s.kind && last.content == s.content && s.kind != merkle.Symlink:
	case ok && !p.inScope(path):
		n.states[0] = s
	default:
		n.states = append(n.states, s)
	}
}

// make returns the node of a path, and adds it if need be.
func (p *past) make(path string) *node {
	n := &p.root
	for name := range strings.SplitSeq(path, "/") {
		if n.children[name] == nil {
			if n.children == nil {
				n.children = make(map[string]*node)
			}
			n.children[strings.Clone(name)] = new(node)
		}
		n = n.children[name]
	}
	return n
}

// find returns the node of a path, or an empty one. whole is set if a directory above it was moved or deleted as one.
func (p *past) find(path string) (n *node, whole bool) {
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
func (p *past) of(path string) timeline {
	n, _ := p.find(path)
	return n.states
}

// walk visits n, whose path is given, and all below it.
func (n *node) walk(path string, visit func(string, *node)) {
	visit(path, n)
	for name, child := range n.children {
		child.walk(merkle.Join(path, name), visit)
	}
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

// previous returns the index of the last live state that differs from the current one, or -1.
func (t timeline) previous() int {
	for i := len(t) - 2; i >= 0; i-- {
		now := t[len(t)-1]
		if t[i].live() && (t[i].kind != merkle.File || now.kind != merkle.File || t[i].content != now.content) {
			return i
		}
	}
	return -1
}

// had reports whether the path ever had a content.
func (t timeline) had(content audit.ContentHash) bool {
	return slices.ContainsFunc(t, func(s state) bool { return s.kind == merkle.File && s.content == content })
}
