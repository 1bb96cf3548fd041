package reconcile

import (
	"slices"

	"resonate/merkle"
)

// If two nodes move one source, and the moves end at one name, each file arrives there twice, in concurrent versions.
// The notes tell whether one of the two is only the old file under its new name.

// Superseded returns the one of two concurrent versions of a path that the other replaces, or nil.
func (s *Notes) Superseded(path string, a, b *merkle.Entry) *merkle.Entry {
	if s.Len() < 2 || a == nil || merkle.SameContent(a, b) || !Concurrent(a, b) {
		return nil
	}
	// A file that has moved on is not replaced. Each version could otherwise yield at the name that the other has left.
	for range s.FromAbove(path) {
		return nil
	}
	switch aIs, bIs := s.isSuperseded(path, a, b), s.isSuperseded(path, b, a); {
	case aIs == bIs:
		return nil
	case aIs:
		return a
	}
	return b
}

// isSuperseded reports whether e was only moved to path, and other stems from another move of a source that had it.
func (s *Notes) isSuperseded(path string, e, other *merkle.Entry) bool {
	first, source, original := s.beforeMoves(path, e)
	if first == nil {
		return false
	}
	for k := range s.FromAbove(source) {
		if k.By.Node == first.By.Node || k.Exact || !s.leadsTo(k, source, path) {
			continue
		}
		m := k.versionAt(source)
		if first.SeenBy(m) { // it covers the original through the tombstone of that move, and may be another file
			continue
		}
		had := k.Seen.Join(m.Version.Vector).Covers(original.Version.Vector) && !Missed(m, original) &&
			!createdSince(m, original)
		edited, deletedBefore := other.Live() && k.SeenBy(other), !m.Live() && other.Version.Vector.Equal(m.Version.Vector)
		if had && (edited || deletedBefore) {
			return true
		}
	}
	return false
}

// beforeMoves returns the first of the moves that alone have made the version e of path, with the path and the version
// before it. The note is nil if e is no result of a move.
func (s *Notes) beforeMoves(path string, e *merkle.Entry) (first *Note, source string, original *merkle.Entry) {
	for e.Live() {
		n := s.Get(NotePath(Author{Node: e.Version.Author, Stamp: e.Version.Stamp}))
		if n == nil || n.Exact || !isBelow(path, n.To) || first != nil && (n.By.Node != first.By.Node || CompareNotes(n, first) >= 0) {
			break
		}
		path = n.From + path[len(n.To):]
		first, e = n, n.versionAt(path)
	}
	return first, path, e
}

// leadsTo reports whether the move k, and the later ones of its author, have taken source to path.
func (s *Notes) leadsTo(k *Note, source, path string) bool {
	for source = k.NewName(source); source != path; source = k.NewName(source) {
		later := slices.DeleteFunc(slices.Collect(s.FromAbove(source)), func(n *Note) bool {
			return n.Kind != Whole || n.By.Node != k.By.Node || CompareNotes(n, k) <= 0
		})
		if len(later) == 0 {
			return false
		}
		k = slices.MinFunc(later, CompareNotes)
	}
	return true
}

// versionAt returns the version that the mover had at a path of the source, or else one that has the floor.
func (n *Note) versionAt(path string) *merkle.Entry {
	wanted := keyOf(path[len(n.From):])
	for _, r := range n.recent {
		for key := range slices.Chunk(r.paths, len(wanted)) {
			if pathKey(key) == wanted {
				return r.entry
			}
		}
	}
	return &merkle.Entry{Version: merkle.Version{Vector: n.Floor}}
}
