// Package pathset has a set of paths that remembers the order in which they were added. It serves as a queue of work.
package pathset

import (
	"iter"
	"slices"
)

// A Set holds each path once. The zero value is empty.
type Set struct {
	has  map[string]struct{}
	list []string // in the order in which they were added
	most int      // the largest size since the memory was allocated
}

// small is the size up to which a set keeps its memory when it becomes empty.
const small = 64

// Add adds a path, unless the set has it.
func (s *Set) Add(path string) {
	if s.Has(path) {
		return
	}
	if s.has == nil {
		s.has = make(map[string]struct{})
	}
	s.has[path], s.list = struct{}{}, append(s.list, path)
	s.most = max(s.most, len(s.list))
}

// Has reports whether the set has a path.
func (s *Set) Has(path string) bool {
	_, ok := s.has[path]
	return ok
}

// Len returns the number of paths.
func (s *Set) Len() int { return len(s.list) }

// All yields the paths, the latest first. The set must not change meanwhile.
func (s *Set) All() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, path := range slices.Backward(s.list) {
			if !yield(path) {
				return
			}
		}
	}
}

// Drain removes and yields one path after the other, the latest first, until the set is empty or the caller stops.
func (s *Set) Drain() iter.Seq[string] {
	return func(yield func(string) bool) {
		for len(s.list) > 0 {
			last := len(s.list) - 1
			path := s.list[last]
			delete(s.has, path)
			if s.list = slices.Delete(s.list, last, last+1); last == 0 {
				s.Clear()
			}
			if !yield(path) {
				return
			}
		}
	}
}

// Clear removes all paths. A set that was large frees its memory, which a map never does by itself.
func (s *Set) Clear() {
	if s.most > small {
		*s = Set{}
		return
	}
	clear(s.has)
	s.list = slices.Delete(s.list, 0, len(s.list))
}
