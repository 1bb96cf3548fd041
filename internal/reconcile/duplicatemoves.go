package reconcile

import (
	"slices"

	"resonate/merkle"
)

// If two nodes move one source, and the moves end at one name, each file arrives there twice, in concurrent versions.
// The notes tell whether one of the two is only the old file under its new name.

// Superseded returns the one of two concurrent versions of a path that the other replaces, or nil.
func (s *MoveNotes) Superseded(path string, a, b *merkle.Entry) *merkle.Entry {
	if s.Len() < 2 || a == nil || merkle.SameContent(a, b) || !Concurrent(a, b) {
		return nil
	}
	r := s.routesTo(path)
	switch aIs, bIs := r.isSuperseded(a, b), r.isSuperseded(b, a); {
	case aIs == bIs:
		return nil
	case aIs:
		return a
	}
	return b
}

// routes are the moves by which one file may have come to a path.
type routes struct {
	moves      []moveRecord
	top, below string // the path: the target of some moves, and the rest
	returned   bool   // one of the moves leads away from top
}

// routesTo returns the moves of what was last moved to path, or to a directory above it. It returns none if anything
// else was moved there, or away: each version could then yield at the name that the other has left.
func (s *MoveNotes) routesTo(path string) (r routes) {
	arrivals, departures := slices.Collect(s.ToAbove(path)), slices.Collect(s.FromAbove(path))
	if len(arrivals) == 0 {
		return routes{}
	}
	r.top, r.below, r.returned = arrivals[0].To, path[len(arrivals[0].To):], len(departures) > 0
	r.moves = s.movesOfSame(s.Nearby(arrivals[0]), r.below != "")
	isOther := func(n *MoveNote) bool { return n.Kind != Whole || r.find(n.By.Node, n.By.Stamp) == nil }
	if slices.ContainsFunc(append(s.To(r.top), departures...), isOther) || slices.ContainsFunc(departures, (*MoveNote).overtaken) {
		return routes{}
	}
	return r
}

func (r routes) find(node merkle.NodeID, stamp merkle.Stamp) *MoveNote {
	for _, k := range r.moves {
		if k.By.Node == node && k.By.Stamp == stamp && !k.Exact {
			return k.MoveNote
		}
	}
	return nil
}

func (r routes) moversVersion(n *MoveNote) *merkle.Entry { return n.versionAt(n.From + r.below) }

// unwind returns the moves that alone have made the version e, and the version before them.
func (r routes) unwind(e *merkle.Entry) (moves []*MoveNote, written *merkle.Entry) {
	for e.Live() {
		n := r.find(e.Version.Author, e.Version.Stamp)
		if n == nil || slices.Contains(moves, n) {
			break
		}
		moves, e = append(moves, n), r.moversVersion(n)
	}
	return moves, e
}

// isSuperseded reports whether e was only moved, and other has come by another move, and stems from the content of e.
func (r routes) isSuperseded(e, other *merkle.Entry) bool {
	moves, old := r.unwind(e)
	_, written := r.unwind(other)
	// A note does not list a version that all members had seen, so written may only be known to be later than old.
	unlisted := isFloor(written) && written.Version.Vector.Compare(old.Version.Vector) == merkle.After
	if len(moves) == 0 || sawContent(old, written) && !unlisted || Missed(written, old) {
		return false
	}
	return slices.ContainsFunc(r.moves, func(k moveRecord) bool {
		m := r.moversVersion(k.MoveNote)
		goesOn := k.To == r.top || slices.ContainsFunc(r.moves, func(next moveRecord) bool { return next.From == k.To })
		edited := other.Live() && k.SeenBy(other)
		deletedBefore := !r.returned && !m.Live() && other.Version.Vector.Equal(m.Version.Vector)
		isOtherFile := r.below == "" && createdSince(m, old)
		if k.Exact || slices.Contains(moves, k.MoveNote) || !goesOn || isOtherFile || !edited && !deletedBefore {
			return false
		}
		return !unlisted && stemsFrom(written, old) || r.hasMoved(k.MoveNote, old) && r.isBuiltOn(k.MoveNote, written, old)
	})
}

// hasMoved reports whether the author of k had the version old, or what has become of it.
func (r routes) hasMoved(k *MoveNote, old *merkle.Entry) bool {
	_, had := r.unwind(r.moversVersion(k))
	return isFloor(old) || k.Seen.Covers(old.Version.Vector) || stemsFrom(had, old)
}

// isBuiltOn reports whether written was made by one who had what k has moved, which was old. A version may also have
// the stamp of k from its tombstone, if another move has led back to that name.
func (r routes) isBuiltOn(k *MoveNote, written, old *merkle.Entry) bool {
	leadsBackWithout := func(back moveRecord) bool { return back.To == k.From && !r.hasMoved(back.MoveNote, old) }
	seenByAll := isFloor(old) || k.Floor.Covers(old.Version.Vector)
	return seenByAll || written.Version.Origin().Node == k.By.Node || k.SeenBy(written) && !slices.ContainsFunc(r.moves, leadsBackWithout)
}

// stemsFrom reports whether v is old, or was written on top of it. Its vector alone does not prove that: at a name that
// the author of old has left, v may have been joined with the tombstone.
func stemsFrom(v, old *merkle.Entry) bool {
	origin := old.Version.Origin()
	isDirect := v.Version.Origin().Node == origin.Node || v.Version.Vector.Of(origin.Node) == old.Version.Vector.Of(origin.Node)
	return isDirect && v.Version.Vector.Covers(old.Version.Vector) && !Missed(v, old)
}

// versionAt returns the version that the mover had at a path of the source, or else one that has the floor.
func (n *MoveNote) versionAt(path string) *merkle.Entry {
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

// isFloor reports whether versionAt has found no version, and has returned the floor as e.
func isFloor(e *merkle.Entry) bool { return e.Version.Stamp == 0 }
