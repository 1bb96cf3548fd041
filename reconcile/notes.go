package reconcile

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"resonate/merkle"
)

// Notes is a set of notes, indexed by their names. The zero value is empty.
type Notes struct {
	byPath             map[string]*Note
	bySource, byTarget map[string][]*Note // those that are not withdrawn
	withdrawn          map[string][]*Note // by source
	leadToTarget       map[string]int     // the directories above byTarget
}

// NotesOf returns the notes in a tree.
func NotesOf(t *merkle.Tree) *Notes {
	s := new(Notes)
	for path, e := range t.All(NotesDir) {
		if n := ParseNote(path, e); n != nil {
			s.Put(n)
		}
	}
	return s
}

// Len returns the number of notes.
func (s *Notes) Len() int { return len(s.byPath) }

// Get returns the note with a path, or nil.
func (s *Notes) Get(path string) *Note { return s.byPath[path] }

// All yields the notes in no order. The caller may remove them meanwhile.
func (s *Notes) All() iter.Seq[*Note] { return maps.Values(s.byPath) }

// Sorted returns the notes in the order in which they are followed.
func (s *Notes) Sorted() []*Note { return slices.SortedFunc(s.All(), CompareNotes) }

// Put adds a note, or replaces its earlier version.
func (s *Notes) Put(n *Note) {
	if s.Remove(n.Path); s.byPath == nil {
		*s = Notes{
			byPath: make(map[string]*Note), bySource: make(map[string][]*Note), byTarget: make(map[string][]*Note),
			withdrawn: make(map[string][]*Note), leadToTarget: make(map[string]int),
		}
	}
	if s.byPath[n.Path] = n; n.Withdrawn() {
		s.withdrawn[n.From] = append(s.withdrawn[n.From], n)
		return
	}
	s.bySource[n.From] = append(s.bySource[n.From], n)
	s.byTarget[n.To] = append(s.byTarget[n.To], n)
	for dir := range upwards(parentOf(n.To)) {
		s.leadToTarget[dir]++
	}
}

// Remove removes the note with a path, if there is one.
func (s *Notes) Remove(path string) {
	n := s.byPath[path]
	delete(s.byPath, path)
	switch {
	case n == nil:
	case len(s.byPath) == 0:
		*s = Notes{} // a map never shrinks by itself
	case n.Withdrawn():
		unlist(s.withdrawn, n.From, n)
	default:
		unlist(s.bySource, n.From, n)
		unlist(s.byTarget, n.To, n)
		for dir := range upwards(parentOf(n.To)) {
			if s.leadToTarget[dir]--; s.leadToTarget[dir] == 0 {
				delete(s.leadToTarget, dir)
			}
		}
	}
}

func unlist(lists map[string][]*Note, name string, n *Note) {
	if lists[name] = slices.DeleteFunc(lists[name], func(k *Note) bool { return k == n }); len(lists[name]) == 0 {
		delete(lists, name)
	}
}

// WithdrawnAbove yields the withdrawn notes whose source is path, or a directory above it.
func (s *Notes) WithdrawnAbove(path string) iter.Seq[*Note] { return listedAbove(s.withdrawn, path) }

// The following methods leave out withdrawn notes.

// From returns the notes whose source is path.
func (s *Notes) From(path string) []*Note { return slices.Clone(s.bySource[path]) }

// To returns the notes whose target is path.
func (s *Notes) To(path string) []*Note { return slices.Clone(s.byTarget[path]) }

// FromAbove yields the notes whose source is path, or a directory above it.
func (s *Notes) FromAbove(path string) iter.Seq[*Note] { return listedAbove(s.bySource, path) }

// ToAbove yields the notes whose target is path, or a directory above it.
func (s *Notes) ToAbove(path string) iter.Seq[*Note] { return listedAbove(s.byTarget, path) }

// HasTargetBelow reports whether the target of a note is below a directory.
func (s *Notes) HasTargetBelow(dir string) bool { return s.leadToTarget[dir] > 0 }

func listedAbove(lists map[string][]*Note, path string) iter.Seq[*Note] {
	return func(yield func(*Note) bool) {
		for at := path; at != "" && len(lists) > 0; at = parentOf(at) {
			for _, n := range lists[at] {
				if !yield(n) {
					return
				}
			}
		}
	}
}

// upwards yields a path and the directories above it, without the folder itself.
func upwards(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for at := path; at != "" && yield(at); {
			at = parentOf(at)
		}
	}
}

// subtree yields the entries at and below top.
func subtree(t *merkle.Tree, top string) iter.Seq2[string, *merkle.Entry] {
	return func(yield func(string, *merkle.Entry) bool) {
		if e := t.Get(top); e == nil || yield(top, e) {
			t.All(top)(yield)
		}
	}
}

func parentOf(path string) string {
	dir, _ := merkle.SplitPath(path)
	return dir
}

// isBelow reports whether path is at or below top.
func isBelow(path, top string) bool {
	return strings.HasPrefix(path, top) && (len(path) == len(top) || path[len(top)] == '/')
}
