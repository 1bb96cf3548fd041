package replica

import (
	"iter"
	"maps"
	"math/bits"
	"slices"
)

// A pathTable holds the state of each path that has a fact, and finds paths by their facts. The zero value is empty.
type pathTable struct {
	states  map[string]*pathState
	indexes [flagCount]flagIndex

	// These absorb the zero values that setters store for a path without the fact.
	spare      pathState
	spareExtra pathExtra
}

// A flagIndex lists the paths that have one fact. It also lists some that have lost it, until these are many.
type flagIndex struct {
	list    []*pathState
	count   int // of paths that have the fact
	readers int // loops over list, which must not change under them
}

// idlePath is the state of all paths that are not in the table. Nobody writes to it.
var idlePath = pathState{pathExtra: new(pathExtra)}

// at returns the state of a path, for reading. It is valid until the table is changed.
func (t *pathTable) at(path string) *pathState {
	if p := t.states[path]; p != nil {
		return p
	}
	return &idlePath
}

// is reports whether the path has any of the facts in f.
func (p *pathState) is(f pathFlag) bool { return p.facts&f != 0 }

func (t *pathTable) index(f pathFlag) *flagIndex { return &t.indexes[bits.TrailingZeros64(uint64(f))] }

// note sets or clears a fact, and returns the state in which the caller stores the fact's value.
func (t *pathTable) note(path string, f pathFlag, has bool) *pathState {
	p := t.states[path]
	switch {
	case p == nil && !has:
		return &t.spare
	case p == nil:
		if t.states == nil {
			t.states = make(map[string]*pathState)
		}
		p = &pathState{path: path, pathExtra: idlePath.pathExtra}
		t.states[path] = p
	case p.is(f) == has:
		return p
	}
	p.facts ^= f
	if has {
		t.index(f).add(p, f)
		return p
	}
	t.index(f).count--
	t.index(f).cleanUp(f)
	if p.facts == 0 {
		delete(t.states, path)
	}
	return p
}

// noteExtra is note for a fact that few paths have.
func (t *pathTable) noteExtra(path string, f pathFlag, has bool) *pathExtra {
	p := t.note(path, f, has)
	switch {
	case p != &t.spare && p.pathExtra != idlePath.pathExtra:
	case has:
		p.pathExtra = new(pathExtra)
	default:
		return &t.spareExtra
	}
	return p.pathExtra
}

// mark gives a path a fact that has no value.
func (t *pathTable) mark(path string, f pathFlag) { t.note(path, f, true) }

// unmark clears such a fact.
func (t *pathTable) unmark(path string, f pathFlag) { t.note(path, f, false) }

// unmarkAll clears such a fact on all paths.
func (t *pathTable) unmarkAll(f pathFlag) {
	for path := range t.with(f) {
		t.unmark(path, f)
	}
}

// count returns how many paths have a fact.
func (t *pathTable) count(f pathFlag) int { return t.index(f).count }

// with yields the paths that have a fact, the latest first: the earliest ones are the likeliest to have lost it. As
// with a map, the caller may change the table meanwhile, and need not see the paths that it adds.
func (t *pathTable) with(f pathFlag) iter.Seq2[string, *pathState] {
	return func(yield func(string, *pathState) bool) {
		x := t.index(f)
		x.readers++
		for _, p := range slices.Backward(x.list) {
			if p.is(f) && !yield(p.path, p) {
				break
			}
		}
		x.readers--
		x.cleanUp(f)
	}
}

// values yields the paths that have a fact, each with the value of that fact.
func values[T any](t *pathTable, f pathFlag, value func(*pathState) T) iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		for path, p := range t.with(f) {
			if !yield(path, value(p)) {
				return
			}
		}
	}
}

// any reports whether covers matches a path that has a fact.
func (t *pathTable) any(f pathFlag, covers func(string) bool) bool {
	for path := range t.with(f) {
		if covers(path) {
			return true
		}
	}
	return false
}

// sorted returns the paths that have a fact, in order.
func (t *pathTable) sorted(f pathFlag) []string {
	paths := make([]string, 0, t.count(f))
	for path := range t.with(f) {
		paths = append(paths, path)
	}
	slices.Sort(paths)
	return paths
}

// shrink frees the memory of removed paths: a map never shrinks by itself.
func (t *pathTable) shrink() {
	states := make(map[string]*pathState, len(t.states))
	maps.Copy(states, t.states)
	t.states = states
}

func (x *flagIndex) add(p *pathState, f pathFlag) {
	if x.count++; p.listed&f == 0 {
		p.listed |= f
		x.list = append(x.list, p)
	}
}

// fewListed is the capacity up to which an empty list keeps its memory.
const fewListed = 64

// cleanUp drops the paths that have lost the fact, when they are more than half of the list.
func (x *flagIndex) cleanUp(f pathFlag) {
	if x.readers > 0 || len(x.list) <= 2*x.count {
		return
	}
	x.list = slices.DeleteFunc(x.list, func(p *pathState) bool {
		if !p.is(f) {
			p.listed &^= f
		}
		return !p.is(f)
	})
	if x.count == 0 && cap(x.list) > fewListed {
		x.list = nil
	}
}
