package session

import (
	"slices"

	"resonate/members"
	"resonate/merkle"
	"resonate/syncproto"
)

// noteCaughtUp notes that all that a peer's tree holds is in this one.
func (r *Manager) noteCaughtUp(p *Peer) {
	if !r.Compares(p) {
		return
	}
	r.catalog.AddSeen(p.Seen)
	r.catalog.NoteEqual()
	r.AdvanceHorizon()
	r.work.CaughtUp()
}

// HasAllOfMembers reports whether all members with a folder are connected, and this node has all that they announced.
func (r *Manager) HasAllOfMembers() bool {
	return !slices.ContainsFunc(r.cluster.List(), func(m members.Member) bool {
		p := r.peers[merkle.NodeID(m.ID)]
		has := p != nil && r.Compares(p) && (p.Root == r.tree.Root().State || p.SendOnly && p.caughtUp == p.Root)
		return !has && merkle.NodeID(m.ID) != r.self && !m.Witness && !m.Forgotten
	})
}

// known returns what every member is known to have seen.
func (r *Manager) known() []syncproto.Known {
	out := []syncproto.Known{{Node: r.self, Seen: r.catalog.SeenDurably()}}
	for _, n := range sortedNodes(r.members) {
		if n != r.self {
			out = append(out, syncproto.Known{Node: n, Seen: r.members[n]})
		}
	}
	return out
}

// Knowledge is a hash over what known returns and the horizon.
func (r *Manager) Knowledge() merkle.Hash {
	var b []byte
	for _, k := range r.known() {
		b = append(b, k.Node[:]...)
		b = merkle.AppendVector(b, 1, k.Seen)
	}
	return merkle.HashBlock(merkle.AppendVector(b, 2, r.catalog.Horizon()))
}

// learn takes in what a peer knows of the members, and its horizon. It skips nodes that are not members, or not yet:
// this node would wait for them, and pass them on, for ever.
func (r *Manager) learn(known []syncproto.Known, horizon merkle.Vector, p *Peer) {
	_, met := r.members[p.ID]
	for _, k := range known {
		if m, ok := r.cluster.Member(members.ID(k.Node)); k.Node != r.self && !m.Forgotten && (ok || k.Node == p.ID) {
			r.members[k.Node] = r.members[k.Node].Join(k.Seen)
			r.catalog.NoteStamps(k.Seen)
		}
	}
	if _, known := r.members[p.ID]; !known && !r.cluster.Forgotten(members.ID(p.ID)) {
		r.members[p.ID] = nil
	}
	r.raiseHorizon(r.catalog.Horizon().Join(horizon))
	if !met { // that there is a peer must not be forgotten
		r.catalog.WriteAheadSeen(r.Knowledge())
		r.catalog.CommitSoon()
	}
}

// AdvanceHorizon raises the horizon to what every member has seen. A node that knows no other member has no horizon: it
// may be restored from a backup made before it met them, and what it lost would pass for deleted. It still drops its
// tombstones, which no peer needs.
func (r *Manager) AdvanceHorizon() {
	h, alone := r.catalog.SeenDurably(), true
	for id, seen := range r.members {
		if !r.IsWitness(id) {
			h, alone = h.Meet(seen), false
		}
	}
	if alone {
		r.dropSeen(r.catalog.SeenOrMade())
		return
	}
	r.raiseHorizon(r.catalog.Horizon().Join(h))
}

// raiseHorizon drops the tombstones that everybody has seen.
func (r *Manager) raiseHorizon(h merkle.Vector) {
	if h.Equal(r.catalog.Horizon()) {
		return
	}
	r.catalog.SetHorizon(h)
	r.catalog.CommitLater()
	r.dropSeen(h)
}

// dropSeen drops the tombstones and the earlier versions at or below h.
func (r *Manager) dropSeen(h merkle.Vector) {
	r.catalog.DropTombstones(h)
	r.work.DropSeen(h)
}
