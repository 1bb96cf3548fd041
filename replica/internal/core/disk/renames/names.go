package renames

import (
	"iter"
	"maps"
)

// Names follows recorded files through the renames that events have shown, until their old paths are published. Unlike
// Origins it needs no inode, which a save replaces. The zero value is empty.
type Names struct {
	now map[string]string // by the recorded path
	was map[string]string // the inverse; of two files that were renamed to one name, the later
}

// Renamed notes a rename. recorded says that a file is recorded at from.
func (n *Names) Renamed(from, to string, recorded bool) {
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

// All yields the recorded path and the last name of each file.
func (n *Names) All() iter.Seq2[string, string] { return maps.All(n.now) }

// Len returns the number of files.
func (n *Names) Len() int { return len(n.now) }

// Keep drops the files for whose recorded paths pending returns false.
func (n *Names) Keep(pending func(path string) bool) {
	maps.DeleteFunc(n.now, func(path, _ string) bool { return !pending(path) })
	maps.DeleteFunc(n.was, func(name, path string) bool { return n.now[path] != name })
}
