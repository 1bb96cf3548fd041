package session

import (
	"encoding/binary"
	"slices"

	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto"
)

// noteCaughtUp notes that all that a peer's tree holds is in this one.
func (s *Manager) noteCaughtUp(p *Peer) {
	if !s.Compares(p) {
		return
	}
	s.catalog.AddSeen(p.Seen)
	if s.IsStore(p.ID) && !p.Seen.Covers(s.catalog.Horizon()) { // it has not shown all that this node may have lost
		s.AdvanceHorizon()
		return
	}
	s.catalog.NoteEqual()
	s.AdvanceHorizon()
	s.work.CaughtUp()
}

// HasAllOfMembers reports whether all members with a folder are connected, and this node has all that they announced.
func (s *Manager) HasAllOfMembers() bool {
	return !slices.ContainsFunc(s.cluster.List(), func(m members.Member) bool {
		p := s.peers[merkle.NodeID(m.ID)]
		has := p != nil && s.Compares(p) && (p.Root == s.tree.Root().State || p.SendOnly && p.caughtUp == p.Root)
		return !has && merkle.NodeID(m.ID) != s.self && !m.Witness && !m.Store && !m.Forgotten
	})
}

// known returns what every member is known to have seen.
func (s *Manager) known() []syncproto.Known {
	out := []syncproto.Known{{Node: s.self, Seen: s.catalog.SeenDurably()}}
	for _, n := range merkle.SortedNodes(s.members) {
		if n != s.self {
			out = append(out, syncproto.Known{Node: n, Seen: s.members[n]})
		}
	}
	return out
}

// Knowledge is a hash over what known returns and the horizon. It only shows this node whether those have changed.
func (s *Manager) Knowledge() merkle.Hash {
	var b []byte
	for _, k := range s.known() {
		b = appendSum(append(b, k.Node[:]...), k.Seen)
	}
	return merkle.HashBlock(appendSum(b, s.catalog.Horizon()))
}

// appendSum appends a checksum of a vector, which may be long. Each stamp has an odd factor from its node's random ID.
func appendSum(b []byte, v merkle.Vector) []byte {
	var sum uint64
	for i := range v {
		sum += uint64(v[i].Stamp) * (binary.LittleEndian.Uint64(v[i].Node[:]) | 1)
	}
	return binary.LittleEndian.AppendUint64(b, sum)
}

// learn merges what a peer knows of the members, and its horizon. It skips nodes that are not members, or not yet: this
// node would wait for them, and pass them on, for ever.
func (s *Manager) learn(known []syncproto.Known, horizon merkle.Vector, p *Peer) {
	_, met := s.members[p.ID]
	for _, k := range known {
		if m, ok := s.cluster.Member(members.ID(k.Node)); k.Node != s.self && !m.Forgotten && (ok || k.Node == p.ID) {
			s.catalog.NoteStamps(slices.Collect(k.Seen.Beyond(s.members[k.Node])))
			s.members[k.Node] = s.members[k.Node].Join(k.Seen)
		}
	}
	if _, known := s.members[p.ID]; !known && !s.cluster.Forgotten(members.ID(p.ID)) {
		s.members[p.ID] = nil
	}
	s.raiseHorizon(s.catalog.Horizon().Join(horizon))
	if !met { // that there is a peer must not be forgotten
		s.catalog.WriteAheadSeen(s.Knowledge())
		s.catalog.CommitSoon()
	}
}

// AdvanceHorizon raises the horizon to what every member has seen. A node that knows no other member has no horizon: it
// may be restored from a backup made before it met them, and what it lost would pass for deleted. It still drops its
// tombstones, which no peer needs.
func (s *Manager) AdvanceHorizon() {
	if s.o.Guest { // it takes the members' horizon, and no member needs its own tombstones
		s.raiseHorizon(s.catalog.Horizon().With(s.self, s.catalog.Highest(s.self)))
		return
	}
	h := s.catalog.SeenDurably()
	for id, seen := range s.members {
		if !s.IsWitness(id) {
			s.catalog.NoteKnown(seen)
			h = h.Meet(seen)
		}
	}
	if s.isAlone() {
		s.dropSeen(s.catalog.SeenOrMade())
		return
	}
	s.raiseHorizon(s.catalog.Horizon().Join(before(h, s.expiresLater)))
}

// isAlone reports whether this node knows no other member that has files.
func (s *Manager) isAlone() bool {
	for id := range s.members {
		if !s.IsWitness(id) {
			return false
		}
	}
	return true
}

// ExpireLater leaves it to the next run, or to a peer, to raise the horizon past an operation. A pass would otherwise
// make its user wait while it removes the tombstones that it has just written.
func (s *Manager) ExpireLater(op merkle.Component) { s.expiresLater = op }

// before returns v without an operation and the later ones of its node.
func before(v merkle.Vector, op merkle.Component) merkle.Vector {
	i := slices.IndexFunc(v, func(c merkle.Component) bool { return c.Node == op.Node && c.Stamp >= op.Stamp })
	if i < 0 || op.Stamp <= 1 {
		return v
	}
	v = slices.Clone(v)
	v[i].Stamp = op.Stamp - 1
	return v
}

// raiseHorizon drops the tombstones that everybody has seen.
func (s *Manager) raiseHorizon(h merkle.Vector) {
	if h.Equal(s.catalog.Horizon()) {
		return
	}
	s.catalog.SetHorizon(h)
	s.catalog.CommitLater()
	s.dropSeen(h)
}

// dropSeen drops the tombstones and the earlier versions at or below h.
func (s *Manager) dropSeen(h merkle.Vector) {
	s.catalog.DropTombstones(h)
	s.work.DropSeen(h)
}
