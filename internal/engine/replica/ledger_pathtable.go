package replica

import (
	"iter"
	"maps"
	"math/bits"
	"slices"
)

// The path table holds all work in progress: unpublished changes, incoming versions, reads, holds and marks. Each kind
// of work is a flag of the path, also called a fact, and some flags have a value (ledger_pathstate.go). A folder may
// have millions of paths, of which few are busy. So a turn must find the paths with a given flag without visiting the
// others.
//
// These invariants hold:
//
//   - A path is in the table exactly while it has a flag.
//   - Each flag has a list that contains all paths with that flag. Clearing a flag does not search the list:
//     iteration skips the stale items, and they are removed when they make up more than half of it.
//   - Nothing is removed from a list during an iteration, so the loop's body may set and clear flags.

// A pathTable holds the state of each path that has a flag, and finds paths by their flags. The zero value is empty.
type pathTable struct {
	states  map[string]*pathState
	indexes [flagCount]flagIndex

	// A setter always stores its value in the state that note returns. When it clears a flag of a path that has no
	// state, it gets one of these dummies.
	spare      pathState
	spareExtra pathExtra
}

// A flagIndex lists the paths that have one flag, and some that have lost it since.
type flagIndex struct {
	list []*pathState
	// count is the number of paths that have the flag.
	count int
	// readers is the number of running iterations over list.
	readers int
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

// is reports whether the path has any of the flags in f.
func (p *pathState) is(f pathFlag) bool { return p.facts&f != 0 }

func (t *pathTable) index(f pathFlag) *flagIndex { return &t.indexes[bits.TrailingZeros64(uint64(f))] }

// note sets the flag f of a path if has is true, and otherwise clears it. It returns the state in which the caller
// stores the flag's value.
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

// noteExtra sets or clears a flag whose value is in pathExtra, and returns where the caller stores that value. It gives
// the path its own pathExtra when it first needs one.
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

// mark sets a flag that has no value.
func (t *pathTable) mark(path string, f pathFlag) { t.note(path, f, true) }

// unmark clears a flag, and leaves any value as it is.
func (t *pathTable) unmark(path string, f pathFlag) { t.note(path, f, false) }

// unmarkAll clears a flag on all paths.
func (t *pathTable) unmarkAll(f pathFlag) {
	for path := range t.with(f) {
		t.unmark(path, f)
	}
}

// count returns how many paths have the single flag f.
func (t *pathTable) count(f pathFlag) int { return t.index(f).count }

// with yields the paths that have the single flag f. The newest come first, because the oldest items are the likeliest
// to be stale. As with a map, the caller may change the table during the iteration, and may or may not see the paths
// that it adds.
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

// values yields the paths that have a flag, each with the value of that flag.
func values[T any](t *pathTable, f pathFlag, value func(*pathState) T) iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		for path, p := range t.with(f) {
			if !yield(path, value(p)) {
				return
			}
		}
	}
}

// any reports whether covers matches a path that has the flag f.
func (t *pathTable) any(f pathFlag, covers func(string) bool) bool {
	for path := range t.with(f) {
		if covers(path) {
			return true
		}
	}
	return false
}

// sorted returns the paths that have the flag f, in lexical order.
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

// cleanUp removes the paths that have lost the flag, if they are more than half of the list and no iteration is
// running.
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
