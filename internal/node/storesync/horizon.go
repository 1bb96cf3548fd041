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
	heads   map[merkle.NodeID]*format.Head
}

func newKnowledge(store merkle.NodeID) *knowledge {
	return &knowledge{store: store, seenBy: make(map[merkle.NodeID]merkle.Vector), heads: make(map[merkle.NodeID]*format.Head)}
}

// addHead adds what a head says. The newest head of a writer must come last.
func (k *knowledge) addHead(h *format.Head) {
	k.add(h.Known, h.Horizon)
	k.heads[h.Name.Node] = h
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
	due := k.dueOf(h.Name.Node)
	return knownOf(h).Covers(due) && seen(h).Covers(due.Meet(k.keptByOthers(h.Name.Node)))
}

// dueOf returns the part of the horizon that a node is known to have seen.
func (k *knowledge) dueOf(node merkle.NodeID) merkle.Vector { return k.horizon.Meet(k.seenBy[node]) }

// passedOver returns the writers whose heads are not current, and have changes that no current head has.
func (s *Store) passedOver() []merkle.NodeID {
	k := newKnowledge(s.o.Keys.ID())
	for _, h := range s.signed() {
		k.addHead(h)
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

// keptByOthers returns what the machines other than writer have of the changes below the horizon. A machine has what
// it has once seen, unless its head knows of those changes and lacks them. The store has only what its heads have.
func (k *knowledge) keptByOthers(writer merkle.NodeID) (all merkle.Vector) {
	for node, kept := range k.seenBy {
		if h := k.heads[node]; h != nil && knownOf(h).Covers(k.dueOf(node)) {
			kept = seen(h)
		}
		if node != writer && node != k.store {
			all = all.Join(kept)
		}
	}
	return all
}
