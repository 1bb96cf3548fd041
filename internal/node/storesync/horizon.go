package storesync

import (
	"slices"

	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/syncproto"
)

// knowledge is what several heads, and the replica, know together of the members.
type knowledge struct {
	store   merkle.NodeID
	seenBy  map[merkle.NodeID]merkle.Vector
	horizon merkle.Vector
}

func newKnowledge(store merkle.NodeID) *knowledge {
	return &knowledge{store: store, seenBy: make(map[merkle.NodeID]merkle.Vector)}
}

func (k *knowledge) add(known []syncproto.Known, horizon merkle.Vector) {
	k.horizon = k.horizon.Join(horizon)
	for _, row := range known {
		k.seenBy[row.Node] = k.seenBy[row.Node].Join(row.Seen)
	}
}

// isCurrent reports whether a head covers the horizon. One that does not is old, or its writer was restored: it may
// have files that were deleted since, and whose tombstones are dropped.
//
// The horizon counts only as far as the writer is known to have seen it. Beyond that it was reached without the writer,
// which is new, or send-only. Two such machines would otherwise wait for each other for ever.
//
// Of changes that no other machine has seen, the writer only has to know. If it still lacks them, both it and the store
// have lost them, and no later head would have them. It does not claim to have seen them, so a machine that turns out
// to have them can still prove their deletions.
func (k *knowledge) isCurrent(h *format.Head) bool {
	due := k.horizon.Meet(k.seenBy[h.Name.Node])
	return knownOf(h).Covers(due) && seen(h).Covers(due.Meet(k.seenByOthers(h.Name.Node)))
}

// passedOver returns the writers whose heads are not current, and have changes that no current head has.
func (s *Store) passedOver() []merkle.NodeID {
	k := newKnowledge(s.o.Keys.ID())
	for _, h := range s.signed() {
		k.add(h.Known, h.Horizon)
	}
	var offered merkle.Vector
	for _, v := range s.views {
		if k.isCurrent(v.head) {
			offered = offered.Join(seen(v.head))
		}
	}
	return slices.DeleteFunc(merkle.SortedNodes(s.views), func(node merkle.NodeID) bool {
		return offered.Covers(seen(s.views[node].head))
	})
}

// knownOf returns the changes that the writer of a head had seen, or knew to be below the horizon.
func knownOf(h *format.Head) merkle.Vector { return seen(h).Join(h.Horizon) }

// seenByOthers returns what the machines other than writer have seen together. The store has only what its heads have.
func (k *knowledge) seenByOthers(writer merkle.NodeID) (all merkle.Vector) {
	for node, seen := range k.seenBy {
		if node != writer && node != k.store {
			all = all.Join(seen)
		}
	}
	return all
}
