package history

import (
	"maps"
	"slices"

	"resonate/internal/folder"
	"resonate/merkle"
)

// A pathSet is some paths, each with all below it.
type pathSet map[string]bool

func pathSetOf(paths ...string) pathSet {
	s := make(pathSet, len(paths))
	for _, path := range paths {
		s[path] = true
	}
	return s
}

func (s pathSet) covers(path string) bool {
	for ; !s[path] && path != ""; path, _ = merkle.SplitPath(path) {
	}
	return s[path]
}

// roots returns the paths that are below no other, in order.
func (s pathSet) roots() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(path string) bool {
		dir, _ := merkle.SplitPath(path)
		return path != "" && s.covers(dir)
	})
}

// above returns the directories above the paths, without the folder itself.
func (s pathSet) above() map[string]bool {
	dirs := make(map[string]bool)
	for path := range s {
		for dir, _ := merkle.SplitPath(path); dir != "" && !dirs[dir]; dir, _ = merkle.SplitPath(dir) {
			dirs[dir] = true
		}
	}
	return dirs
}

// top returns the deepest path that is at or above all of them.
func (s pathSet) top() (top string) {
	first := true
	for path := range s {
		if first {
			top, first = path, false
		}
		for !folder.Below(top)(path) {
			top, _ = merkle.SplitPath(top)
		}
	}
	return top
}

// lists returns a function that reports whether a version belongs in the list of these paths: it is at or below one, or
// is a directory above one.
func (s pathSet) lists() func(version) bool {
	above := s.above()
	return func(v version) bool { return s.covers(v.Path) || v.kind == merkle.Dir && above[v.Path] }
}
