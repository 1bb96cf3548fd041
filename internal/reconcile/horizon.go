package reconcile

import (
	"iter"

	"resonate/merkle"
)

// Obsolete reports whether theirs was deleted so long ago that every member knows, and its tombstone is dropped. mine,
// the synced version, may have been made since. seen is what this node has seen, and holders yields the same for each
// peer that has announced theirs: all of them must have missed the deletion. dirGone is as for Forgotten.
func Obsolete(path string, mine, theirs *merkle.Entry, dirGone bool, seen, horizon merkle.Vector, holders iter.Seq[merkle.Vector]) bool {
	if mine == nil && theirs.Kind == merkle.Tombstone && horizon.Covers(theirs.Version.Vector) {
		return true
	}
	if mine != nil && !Concurrent(mine, theirs) || !Forgotten(path, theirs, dirGone, nil, seen, horizon) {
		return false
	}
	announced := false
	for holder := range holders {
		if announced = true; !Forgotten(path, theirs, dirGone, holder, seen, horizon) {
			return false
		}
	}
	return mine == nil || announced
}

// Views are what a node and one of its peers have seen. They tell the versions that come from a restored backup of
// the node from those that the peer has missed.
type Views struct {
	Seen, PeerSeen merkle.Vector
	Horizon        merkle.Vector
	Reported       merkle.Vector // what the peer knows this node to have seen; after a restore that is more than Seen
	PeerLazy       bool          // the peer passes on the winner of a conflict as it is, without a copy
}

// Outdated reports whether mine comes from an old copy of this node, and every member has long had it. What the peer
// has at the path is then all that is left of it. The caller rules out a version that was never sent.
func (m Views) Outdated(path string, mine *merkle.Entry) bool {
	return mine.Live() && !m.PeerLazy && Forgotten(path, mine, false, m.Seen, m.PeerSeen, m.Horizon)
}

// Resolved reports whether the conflict between mine and theirs was resolved before this node was restored. A conflict
// copy would bring back what a user has deleted since.
func (m Views) Resolved(path string, mine, theirs *merkle.Entry) bool {
	v := theirs.Version.Vector
	return m.Outdated(path, mine) && (Concurrent(mine, theirs) || m.Reported.Covers(v) && m.Horizon.Covers(v))
}

// Forked reports whether theirs builds on a version that a clone of the node self has made after mine. lost is the
// greatest stamp that this very node may have issued and lost in a crash.
func Forked(self merkle.NodeID, mine, theirs *merkle.Entry, lost merkle.Stamp) bool {
	return theirs.Version.Vector.Of(self) > max(mine.Version.Vector.Of(self), lost)
}
