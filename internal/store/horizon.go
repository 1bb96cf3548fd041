package store

import (
	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/syncproto"
)

// knowledge is what several heads, and the replica, know together of the members.
type knowledge struct {
	seenBy  map[merkle.NodeID]merkle.Vector
	horizon merkle.Vector
}

func newKnowledge() *knowledge { return &knowledge{seenBy: make(map[merkle.NodeID]merkle.Vector)} }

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
func (k *knowledge) isCurrent(h *format.Head) bool {
	return seen(h).Covers(k.horizon.Meet(k.seenBy[h.Name.Node]))
}
