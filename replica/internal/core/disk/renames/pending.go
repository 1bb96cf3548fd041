package renames

import (
	"slices"
	"time"

	"resonate/merkle"
)

// A Move is a rename that was found, and waits to be published as one operation.
type Move struct {
	From, To string
	Scan     bool      // a scan has found it, not an event
	Unlisted bool      // a scan lists its target afterwards
	Edited   bool      // its file was also written to before that
	Asked    bool      // its locks were requested, and not granted
	Since    time.Time // since when it waits for other changes; zero: it does not
}

// Pending is a set of moves, no two of which have the same source or the same target. The zero value is empty.
type Pending struct {
	list     []*Move // in the order in which they were added; it may also have removed ones
	from, to map[string]*Move
}

// Add adds a move. It replaces those that have its source or its target.
func (p *Pending) Add(m *Move) {
	p.Remove(p.from[m.From])
	p.Remove(p.to[m.To])
	if p.from == nil {
		p.from, p.to = make(map[string]*Move), make(map[string]*Move)
	}
	p.list, p.from[m.From], p.to[m.To] = append(p.list, m), m, m
}

// Remove removes a move, if it is in the set. m may be nil.
func (p *Pending) Remove(m *Move) {
	if m == nil || p.from[m.From] != m {
		return
	}
	delete(p.from, m.From)
	delete(p.to, m.To)
	if p.Len() == 0 {
		*p = Pending{}
	}
}

// Len returns the number of moves.
func (p *Pending) Len() int { return len(p.from) }

// All returns the moves, the earliest first.
func (p *Pending) All() []*Move {
	p.list = slices.DeleteFunc(p.list, func(m *Move) bool { return p.from[m.From] != m })
	return slices.Clone(p.list)
}

// Leaving returns the innermost move whose source is at or above a path, or nil.
func (p *Pending) Leaving(path string) *Move { return innermost(p.from, path) }

// Reaching returns the innermost move whose target is at or above a path, or nil.
func (p *Pending) Reaching(path string) *Move { return innermost(p.to, path) }

// Covers reports whether a path is at or below either name of a move.
func (p *Pending) Covers(path string) bool { return p.Leaving(path) != nil || p.Reaching(path) != nil }

// Includes reports whether a rename is one of the moves, or leads from inside its source to inside its target.
func (p *Pending) Includes(from, to string) bool {
	m := p.Leaving(from)
	return m != nil && m == p.Reaching(to) && (m.From == from) == (m.To == to)
}

func innermost(moves map[string]*Move, path string) *Move {
	for ; path != "" && len(moves) > 0; path, _ = merkle.SplitPath(path) {
		if m := moves[path]; m != nil {
			return m
		}
	}
	return nil
}
