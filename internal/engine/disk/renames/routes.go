package renames

import (
	"maps"
	"slices"
	"strings"

	"resonate/merkle"
)

// A Route says how a pair is published.
type Route uint8

// The routes.
const (
	Undecided Route = iota // it is new, or it lies inside a move
	AsMove                 // as one operation, for which the changes below both names wait
	Apart                  // as the changes of its names. The pairs inside it have their own routes
	InParts                // the same, and so are the pairs inside it
	Published              // its move is in the tree
)

// MayMove reports whether p is not nil, and may yet be published by a move.
func (p *Pair) MayMove() bool { return p != nil && (p.Route == Undecided || p.Route == AsMove) }

// SetRoute sets the route of a pair. Of two moves with one old name, the earlier is published apart.
func (m *Matcher) SetRoute(p *Pair, route Route) {
	if p.Route == AsMove {
		delete(m.leaving, p.From)
		delete(m.reaching, p.To)
	}
	p.Route = route
	if route != AsMove {
		return
	}
	if earlier := m.leaving[p.From]; earlier != nil {
		m.SetRoute(earlier, Apart)
	}
	put(&m.leaving, p.From, p)
	put(&m.reaching, p.To, p)
}

// AnyMove reports whether a pair has the route AsMove.
func (m *Matcher) AnyMove() bool { return len(m.leaving) > 0 }

// Count returns the number of those pairs.
func (m *Matcher) Count() int { return len(m.leaving) }

// Moves returns those pairs, in the order of their new names.
func (m *Matcher) Moves() []*Pair {
	return slices.SortedFunc(maps.Values(m.leaving), func(a, b *Pair) int { return strings.Compare(a.To, b.To) })
}

// Leaving returns the innermost move whose old name is at or above a path, or nil.
func (m *Matcher) Leaving(path string) *Pair { return Innermost(m.leaving, path) }

// Reaching returns the innermost move whose new name is at or above a path, or nil.
func (m *Matcher) Reaching(path string) *Pair { return Innermost(m.reaching, path) }

// Covers reports whether a path is at or below either name of a move.
func (m *Matcher) Covers(path string) bool { return m.Leaving(path) != nil || m.Reaching(path) != nil }

// Enclosing returns the innermost pair of directories whose route decides that of p, because both names of p are inside
// it. It returns nil if there is none.
func (m *Matcher) Enclosing(p *Pair) *Pair {
	for dir, _ := merkle.SplitPath(p.To); dir != ""; dir, _ = merkle.SplitPath(dir) {
		outer := m.PairTo(dir)
		if outer != nil && (outer.Route == AsMove || outer.Route == InParts) && strings.HasPrefix(p.From, outer.From+"/") {
			return outer
		}
	}
	return nil
}

// InCycle reports whether a move has to wait for itself, as in a swap: each move waits for one that frees its new name.
func (m *Matcher) InCycle(p *Pair) bool {
	next := m.Leaving(p.To)
	for range len(m.leaving) {
		if next == nil || next == p {
			break
		}
		next = m.Leaving(next.To)
	}
	return next == p
}

// Innermost returns the value of the longest key that is at or above a path, or nil.
func Innermost[T any](byPath map[string]*T, path string) *T {
	for ; path != "" && len(byPath) > 0; path, _ = merkle.SplitPath(path) {
		if v := byPath[path]; v != nil {
			return v
		}
	}
	return nil
}
