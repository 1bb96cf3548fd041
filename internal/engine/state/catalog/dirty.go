package catalog

import (
	"iter"
	"maps"
	"slices"

	"resonate/internal/engine/state/pathset"
	"resonate/merkle"
)

// A dirtySet holds the paths whose state in the index is outdated. A move leaves a tombstone for each of its files, and
// these are dropped together later. Such paths are added by directory, as lists of names that the tree has anyway. The
// zero value is empty.
type dirtySet struct {
	single pathset.Set           // a path that is also in a list counts as single
	lists  map[string][][]string // by directory; each is sorted, and no name is in two
	listed int                   // names in lists
}

// Add adds a path.
func (s *dirtySet) Add(path string) { s.single.Add(path) }

// addNames adds the paths of sorted names in a directory. It keeps names, which must not change.
func (s *dirtySet) addNames(dir string, names []string) {
	for _, list := range s.lists[dir] {
		has := func(name string) bool { return hasName(list, name) }
		if len(names) > 0 && names[0] <= list[len(list)-1] && slices.ContainsFunc(names, has) {
			names = slices.DeleteFunc(slices.Clone(names), has)
		}
	}
	if len(names) == 0 {
		return
	}
	if s.lists == nil {
		s.lists = make(map[string][][]string)
	}
	s.lists[dir] = append(s.lists[dir], names)
	s.listed += len(names)
}

// has reports whether the set has a path.
func (s *dirtySet) has(path string) bool {
	return s.single.Has(path) || s.listed > 0 && s.isListed(merkle.SplitPath(path))
}

func (s *dirtySet) isListed(dir, name string) bool {
	return slices.ContainsFunc(s.lists[dir], func(list []string) bool { return hasName(list, name) })
}

// hasName reports whether a sorted list, which is not empty, has a name.
func hasName(list []string, name string) bool {
	if name < list[0] || name > list[len(list)-1] { // as with most lists of a large directory
		return false
	}
	_, found := slices.BinarySearch(list, name)
	return found
}

// Len returns the number of paths. One that is both single and in a list counts twice.
func (s *dirtySet) Len() int { return s.single.Len() + s.listed }

// All yields the paths, as often as Len counts them. The set must not change meanwhile.
func (s *dirtySet) All() iter.Seq[string] {
	return func(yield func(string) bool) {
		for path := range s.single.All() {
			if !yield(path) {
				return
			}
		}
		for dir, lists := range s.lists {
			for _, names := range lists {
				for _, name := range names {
					if !yield(merkle.Join(dir, name)) {
						return
					}
				}
			}
		}
	}
}

// allLists yields the lists with their directories, in the order of those.
func (s *dirtySet) allLists() iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		for _, dir := range slices.Sorted(maps.Keys(s.lists)) {
			for _, names := range s.lists[dir] {
				if !yield(dir, names) {
					return
				}
			}
		}
	}
}

// clear removes all paths.
func (s *dirtySet) clear() {
	s.single.Clear()
	s.lists, s.listed = nil, 0
}
