package renames

import (
	"iter"
	"maps"
)

// names follows recorded files through the renames that events have shown, until their old paths are published. It
// needs no inode, which a save replaces. The zero value is empty.
type names struct {
	now map[string]string // by the recorded path
	was map[string]string // the inverse; of two files that were renamed to one name, the later
}

// Reported notes a rename that an event has shown. recorded says that a file is recorded at from.
func (m *Matcher) Reported(from, to string, recorded bool) {
	n := &m.reported
	first, ok := n.was[from]
	if delete(n.was, from); !ok || n.now[first] != from {
		if first = from; !recorded {
			return
		}
	}
	if n.now == nil {
		n.now, n.was = make(map[string]string), make(map[string]string)
	}
	if n.now[first], n.was[to] = to, first; first == to {
		delete(n.now, first)
		delete(n.was, to)
	}
}

// ReportedNames yields the recorded path and the last name of each such file.
func (m *Matcher) ReportedNames() iter.Seq2[string, string] { return maps.All(m.reported.now) }

// KeepReported drops the files for whose recorded paths pending returns false.
func (m *Matcher) KeepReported(pending func(path string) bool) {
	n := &m.reported
	maps.DeleteFunc(n.now, func(path, _ string) bool { return !pending(path) })
	maps.DeleteFunc(n.was, func(name, path string) bool { return n.now[path] != name })
	if len(n.now) == 0 {
		*n = names{} // a map never shrinks by itself
	}
}
