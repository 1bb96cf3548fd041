package ignore

import (
	"maps"
	"slices"
	"strings"
)

// A Selection says which directories a machine keeps. It has a mark, on or off, for some directories, and the deepest
// mark at or above a directory decides. Without any, a directory is on. A directory that is off is left out, unless one
// below it is on. Files go with their directory, and those at the top are never left out.
//
// The zero Selection keeps everything. A Selection is immutable.
type Selection struct {
	marks map[string]bool // "" is the folder
	mixed map[string]bool // the directories that have a mark below them
}

// NewSelection returns the Selection with the given marks. It drops those that change nothing.
func NewSelection(marks map[string]bool) Selection {
	s := Selection{make(map[string]bool), make(map[string]bool)}
	for _, dir := range slices.Sorted(maps.Keys(marks)) { // a directory sorts before those in it
		if marks[dir] == s.On(dir) {
			continue
		}
		for s.marks[dir] = marks[dir]; dir != ""; {
			dir, _ = split(dir)
			s.mixed[dir] = true
		}
	}
	return s
}

// IsZero reports whether s keeps everything.
func (s Selection) IsZero() bool { return len(s.marks) == 0 }

// Equal reports whether two selections keep the same directories.
func (s Selection) Equal(o Selection) bool { return maps.Equal(s.marks, o.marks) }

// Marks returns the directories that have a mark, sorted.
func (s Selection) Marks() []string { return slices.Sorted(maps.Keys(s.marks)) }

// On reports whether the mark that decides about a directory is on.
func (s Selection) On(dir string) bool {
	for len(s.marks) > 0 {
		if on, marked := s.marks[dir]; marked || dir == "" {
			return on || !marked
		}
		dir, _ = split(dir)
	}
	return true
}

// Mixed reports whether some directories below dir are on, and others are off.
func (s Selection) Mixed(dir string) bool { return s.mixed[dir] }

// Names reports whether there is a mark at or below dir.
func (s Selection) Names(dir string) bool {
	_, marked := s.marks[dir]
	return marked || s.mixed[dir]
}

// LeavesOut reports whether a path is not kept.
func (s Selection) LeavesOut(path string, isDir bool) bool {
	if !isDir {
		path, _ = split(path)
	}
	return path != "" && !s.On(path) && !s.mixed[path]
}

// With returns s with a directory, and all below it, on or off.
func (s Selection) With(dir string, on bool) Selection {
	marks := s.outside(dir)
	marks[dir] = on
	return NewSelection(marks)
}

// Without returns s without the marks at and below dir.
func (s Selection) Without(dir string) Selection { return NewSelection(s.outside(dir)) }

// Graft returns s, but with the directory to and all below it as source has the directory from. Neither may be "".
func (s Selection) Graft(to string, source Selection, from string) Selection {
	marks := s.outside(to)
	marks[to] = source.On(from)
	for dir, on := range source.marks {
		if within(dir, from) {
			marks[to+dir[len(from):]] = on
		}
	}
	return NewSelection(marks)
}

// outside returns the marks that are not at or below top.
func (s Selection) outside(top string) map[string]bool {
	marks := make(map[string]bool, len(s.marks))
	for dir, on := range s.marks {
		if !within(dir, top) {
			marks[dir] = on
		}
	}
	return marks
}

func within(path, top string) bool {
	rest, ok := strings.CutPrefix(path, top)
	return ok && (top == "" || rest == "" || rest[0] == '/')
}
