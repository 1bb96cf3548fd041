package storesync

import (
	"slices"

	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file decides whether a head is too old to be played. Tombstones at or below the horizon are dropped everywhere.
// A head from before those deletions still has the files, and playing it could bring them back. A head that is safe to
// play is called current.

// knowledge combines what several heads, and the replica, report about the horizon and about what each member has seen.
type knowledge struct {
	store   merkle.NodeID
	seenBy  map[merkle.NodeID]merkle.Vector
	horizon merkle.Vector
	heads   map[merkle.NodeID]*format.Head
}

func newKnowledge(store merkle.NodeID) *knowledge {
	return &knowledge{store: store, seenBy: make(map[merkle.NodeID]merkle.Vector), heads: make(map[merkle.NodeID]*format.Head)}
}

// addHead adds a head's horizon, and what it reports that each member has seen. A machine's newest head must come last.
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

// isCurrent reports whether a head is recent enough to be played, which means that its writer had seen all up to the
// horizon. If not, the head is old or its writer was restored from a backup, and it may have files whose tombstones
// have been dropped. There are two exceptions.
//
// The head has to cover the horizon only as far as its writer is known to have seen it. Any further part was reached
// without that writer, because it is new or send-only. Two such machines would otherwise wait for each other forever.
//
// For changes that no other machine has, it is enough that the head's horizon covers them. If the writer lacks them,
// both it and the store have lost them, and no later head would have them. The head does not claim to have seen them,
// so a machine that turns out to have them can still prove their deletions.
func (k *knowledge) isCurrent(h *format.Head) bool {
	due := k.dueOf(h.Name.Node)
	return knownOf(h).Covers(due) && seen(h).Covers(due.Meet(k.keptByOthers(h.Name.Node)))
}

// dueOf returns the part of the horizon that a node is known to have seen.
func (k *knowledge) dueOf(node merkle.NodeID) merkle.Vector { return k.horizon.Meet(k.seenBy[node]) }

// passedOver returns the machines whose heads are too old to be played, and have changes that no playable head has.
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

// keptByOthers returns a vector of the changes that the machines other than writer still have. A machine is assumed to
// have all that it has once seen, unless its own head shows that it knows of those changes and lacks them. The store is
// not counted, because it has only what the heads have.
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
