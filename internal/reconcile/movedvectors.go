package reconcile

import (
	"slices"

	"resonate/merkle"
)

// A moved entry takes the stamps of its old path along. At the new path they seem to cover every earlier version by
// the same nodes. But changes arrive in any order, and a session may end between two of them. So the mover may have a
// node's later version of the source, and lack its earlier version of the target. The moved entry gets a gap for that.

// Behind returns the value of Author.Behind for a move of the subtree at from. seen is what the mover has seen without
// gaps.
func Behind(tree *merkle.Tree, from string, mover merkle.NodeID, seen merkle.Vector) *merkle.Vector {
	const maxNodes = merkle.MaxGaps - 1 // one gap is for the mover's own lost versions
	var behind merkle.Vector
	check := func(e *merkle.Entry) {
		if !e.Live() {
			return
		}
		for _, c := range e.Version.Vector {
			// A vector cannot hold the stamp 0, and no version has the stamp 1.
			if upTo := max(seen.Of(c.Node), 1); c.Node != mover && c.Stamp > upTo && len(behind) < maxNodes {
				behind = behind.With(c.Node, upTo)
			}
		}
	}
	check(tree.Get(from))
	for _, e := range tree.All(from) {
		check(e)
	}
	if behind == nil {
		return nil
	}
	return &behind
}

// gapsOfMove returns the stamps that only the vector of a move's source covers at its target.
func gapsOfMove(source, target merkle.Vector, by Author) (gaps []merkle.Gap) {
	if by.Behind == nil {
		return nil
	}
	for _, c := range *by.Behind {
		if after, last := max(c.Stamp, target.Of(c.Node)), source.Of(c.Node); after < last {
			gaps = append(gaps, merkle.Gap{Node: c.Node, After: after, Last: last})
		}
	}
	return gaps
}

// withFollowersGaps does the same for a change that a follower carries: that may lack versions of the new name by the
// change's authors, even from the operations that the change has seen. stood is what it has there, or nil.
func (c *SubtreeMover) withFollowersGaps(e, stood *merkle.Entry) *merkle.Entry {
	known := c.Seen
	if stood != nil {
		known = known.Join(stood.Version.Vector)
	}
	uncertainty := uncertaintyOf(e)
	for _, author := range e.Version.Vector {
		gap := merkle.Gap{Node: author.Node, After: known.Of(author.Node), Last: author.Stamp}
		if author == e.Version.Origin() { // its own content is no gap: see isSibling
			gap.Last--
		}
		if gap.Node != c.Self && gap.Node != c.note.By.Node && gap.After < gap.Last {
			uncertainty.Gaps = append(uncertainty.Gaps, gap)
		}
	}
	return WithUncertainty(e, uncertainty)
}

// withCrossingGap returns e, the follower's version v with the stamp of the move. If a move that the mover had not seen
// may have brought v here, the mover may have edited the file under its first name. That edit can follow, and the stamp
// of the move must not cover it.
func (c *SubtreeMover) withCrossingGap(e, v, stood *merkle.Entry) *merkle.Entry {
	if c.unseenMoves == nil {
		c.unseenMoves = c.Notes.firstUnseenBy(c.note)
	}
	by := c.note.By
	gap := merkle.Gap{Node: by.Node, After: replacing(v, stood).Version.Vector.Of(by.Node), Last: by.Stamp - 1}
	followsOne := func(op merkle.Component) bool {
		return c.unseenMoves[op.Node] != nil && c.unseenMoves[op.Node].SeenBy(v)
	}
	if v.IsDir() || gap.After >= gap.Last || !slices.ContainsFunc(v.Version.Vector, followsOne) {
		return e
	}
	uncertainty := uncertaintyOf(e)
	uncertainty.Gaps = append(uncertainty.Gaps, gap)
	return WithUncertainty(e, uncertainty)
}

// firstUnseenBy returns the first move of each other node that the author of n may not have seen.
func (s *MoveNotes) firstUnseenBy(n *MoveNote) map[merkle.NodeID]*MoveNote {
	first := make(map[merkle.NodeID]*MoveNote)
	for k := range s.All() {
		unseen := k.Kind == Whole && k.By.Node != n.By.Node && !k.In(n.Seen)
		if other := first[k.By.Node]; unseen && (other == nil || CompareNotes(k, other) < 0) {
			first[k.By.Node] = k
		}
	}
	return first
}

// uncertaintyOf returns the uncertainty of e, for a caller that appends gaps.
func uncertaintyOf(e *merkle.Entry) merkle.Uncertainty {
	if d := e.Version.Uncertainty; d != nil {
		return merkle.Uncertainty{Gaps: slices.Clip(d.Gaps), CrashRemnant: d.CrashRemnant}
	}
	return merkle.Uncertainty{}
}

// isSibling reports whether one operation has written two different files. It wrote them at two paths, and a follower
// has carried one to that of the other.
func isSibling(carried, e *merkle.Entry) bool {
	differ := carried.Kind == merkle.File && e.Kind == merkle.File && carried.Content != e.Content
	return differ && carried.Version.Content.Stamp == 0 && carried.Version.Origin() == e.Version.Origin()
}
