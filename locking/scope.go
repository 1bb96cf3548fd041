package locking

import (
	"cmp"
	"slices"
	"strings"
)

// This file defines the scope of a lock, and how scopes overlap, contain each other and are sorted.

// A ScopeKind is the type of a scope.
type ScopeKind uint8

// The kinds of scopes. Their numbers are part of the format.
const (
	OnePath ScopeKind = 1 // one path, and nothing below it
	Tree    ScopeKind = 2 // a path and everything below it; the empty path is the whole folder
	Name    ScopeKind = 3 // a name chosen by scripts, unrelated to paths
)

// A Scope is what a lock covers.
type Scope struct {
	Kind ScopeKind
	Path string // slash-separated and relative to the folder; for kind Name, the name
}

// String formats s for messages and logs.
func (s Scope) String() string {
	switch s.Kind {
	case Tree:
		return s.Path + "/"
	case Name:
		return "name:" + s.Path
	}
	return s.Path
}

// below reports whether path is strictly below the directory dir.
func below(path, dir string) bool {
	if dir == "" {
		return path != ""
	}
	return len(path) > len(dir) && path[len(dir)] == '/' && path[:len(dir)] == dir
}

// Covers reports whether s contains all of o.
func (s Scope) Covers(o Scope) bool {
	if s.Kind == Name || o.Kind == Name || s.Kind == OnePath {
		return s == o
	}
	return s.Path == o.Path || below(o.Path, s.Path)
}

// anyCovers reports whether one of scopes contains all of s.
func anyCovers(scopes []Scope, s Scope) bool {
	return slices.ContainsFunc(scopes, func(o Scope) bool { return o.Covers(s) })
}

// Overlaps reports whether s and o have anything in common.
func (s Scope) Overlaps(o Scope) bool {
	if s.Kind == Name || o.Kind == Name {
		return s == o
	}
	return s.Path == o.Path || s.Kind == Tree && below(o.Path, s.Path) || o.Kind == Tree && below(s.Path, o.Path)
}

// Compare orders scopes: paths before names, directories in depth-first order, and a path before the tree of the same
// path. Callers that lock several scopes one by one must use this order.
func (s Scope) Compare(o Scope) int {
	if s.Kind == Name || o.Kind == Name {
		return cmp.Or(cmp.Compare(s.Kind/Name, o.Kind/Name), cmp.Compare(s.Path, o.Path))
	}
	return cmp.Or(comparePaths(s.Path, o.Path), cmp.Compare(s.Kind, o.Kind))
}

// comparePaths compares paths element by element.
func comparePaths(a, b string) int {
	n := min(len(a), len(b))
	i := 0
	for i < n && a[i] == b[i] {
		i++
	}
	switch {
	case i == n:
		return cmp.Compare(len(a), len(b))
	case a[i] == '/':
		return -1
	case b[i] == '/':
		return 1
	}
	return cmp.Compare(a[i], b[i])
}

// check returns an error if s is not a valid scope.
func (s Scope) check() error {
	switch s.Kind {
	case Name:
		if s.Path == "" || len(s.Path) > maxName {
			return malformed("name of %d bytes", len(s.Path))
		}
		return nil
	case Tree:
		if s.Path == "" {
			return nil
		}
	case OnePath:
	default:
		return malformed("scope of kind %d", s.Kind)
	}
	if s.Path == "" || len(s.Path) > MaxPath {
		return malformed("path of %d bytes", len(s.Path))
	}
	start := 0
	for i := 0; i <= len(s.Path); i++ {
		if i < len(s.Path) && s.Path[i] != '/' {
			if s.Path[i] == 0 {
				return malformed("path %.200q with a NUL", s.Path)
			}
			continue
		}
		if name := s.Path[start:i]; name == "" || name == "." || name == ".." {
			return malformed("path %.200q", s.Path)
		}
		start = i + 1
	}
	return nil
}

// checkScopes checks that scopes are valid, sorted and unique, and that there are at most limit of them.
func checkScopes(scopes []Scope, limit int) error {
	if len(scopes) > limit {
		return malformed("%d scopes", len(scopes))
	}
	for i, s := range scopes {
		if err := s.check(); err != nil {
			return err
		}
		if i > 0 && scopes[i-1].Compare(s) >= 0 {
			return malformed("scopes out of order at %.200q", s.Path)
		}
	}
	return nil
}

// parentDir returns the parent directory of path. The folder itself is "".
func parentDir(path string) string {
	return path[:max(strings.LastIndexByte(path, '/'), 0)]
}

// commonTree returns the narrowest tree that covers all of the sorted scopes, or false if there is none.
func commonTree(scopes []Scope) (Scope, bool) {
	if len(scopes) == 0 || scopes[0].Kind == Name || scopes[len(scopes)-1].Kind == Name {
		return Scope{}, false
	}
	dir := scopes[0].Path
	if scopes[0].Kind == OnePath {
		dir = parentDir(dir)
	}
	for _, s := range scopes[1:] {
		for dir != "" && s.Path != dir && !below(s.Path, dir) {
			dir = parentDir(dir)
		}
	}
	return Scope{Tree, dir}, true
}

// widestTree returns the widest tree for which fits is true, among the directories from top down to bottom.
func widestTree(top, bottom string, fits func(Scope) bool) (Scope, bool) {
	for at := top; ; at = step(at, bottom) {
		if s := (Scope{Tree, at}); fits(s) {
			return s, true
		}
		if at == bottom {
			return Scope{}, false
		}
	}
}

// step returns the child of at that leads to path, which must be below at.
func step(at, path string) string {
	begin := len(at)
	if begin > 0 {
		begin++
	}
	name, _ := cutName(path[begin:])
	return path[:begin+len(name)]
}

// Around returns the narrowest tree that covers all of scopes, which must be sorted, not empty, and contain no name.
func Around(scopes []Scope) Scope {
	s, _ := commonTree(scopes)
	return s
}

// SplitScopes splits sorted scopes into batches that each fit in one Acquire. To avoid deadlock, callers must lock the
// batches in order, each after the previous one is held.
func SplitScopes(scopes []Scope) [][]Scope {
	const room = MaxCommand - 4096 // for the other fields
	var out [][]Scope
	start, size := 0, 0
	for i, s := range scopes {
		n := len(s.Path) + 4
		if i > start && (size+n > room || i-start == maxScopes) {
			out, start, size = append(out, scopes[start:i:i]), i, 0
		}
		size += n
	}
	if start < len(scopes) {
		out = append(out, scopes[start:])
	}
	return out
}
