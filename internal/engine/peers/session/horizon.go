package session

import (
	"encoding/binary"
	"slices"

	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file decides when tombstones can be dropped. A tombstone must stay until every member has seen it, or a member
// that was away would bring the deleted file back.
//
// Each node has a vector of the changes that it has seen. When it has all that a peer has, it adds the peer's vector to
// its own (noteCaughtUp). Hellos and roots carry the vectors of all members, so they spread through third nodes
// (learn). The horizon is the minimum of these vectors, and tombstones at or below it are dropped (AdvanceHorizon).
//
// The horizon never goes down. Witnesses, guests and forgotten members do not hold it back.

// noteCaughtUp records that this node's tree includes all changes in p's tree, and advances the horizon, which is the
// stamps that all members have seen.
func (s *Manager) noteCaughtUp(p *Peer) {
	if !s.Compares(p) {
		return
	}
	s.catalog.AddSeen(p.Seen)
	if s.IsStore(p.ID) && !p.Seen.Covers(s.catalog.Horizon()) { // the store may lack changes that this node has lost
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

// Knowledge returns a hash of what each member is known to have seen, and of the horizon. It serves only to detect that
// these have changed, and is never sent.
func (s *Manager) Knowledge() merkle.Hash {
	var b []byte
	for _, k := range s.known() {
		b = appendSum(append(b, k.Node[:]...), k.Seen)
	}
	return merkle.HashBlock(appendSum(b, s.catalog.Horizon()))
}

// appendSum appends a checksum of v to b, which is cheaper than encoding a long vector. Each stamp is multiplied by an
// odd number from its node's random ID, so a change of any one stamp changes the sum.
func appendSum(b []byte, v merkle.Vector) []byte {
	var sum uint64
	for i := range v {
		sum += uint64(v[i].Stamp) * (binary.LittleEndian.Uint64(v[i].Node[:]) | 1)
	}
	return binary.LittleEndian.AppendUint64(b, sum)
}

// learn merges the members' vectors and the horizon that p has reported into this node's. It skips nodes that are not
// known as members, because this node would otherwise wait for them, and report them to others, for ever.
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
	if !met { // a first meeting is saved at once, so that a restarted node still waits for this peer
		s.catalog.WriteAheadSeen(s.Knowledge())
		s.catalog.CommitSoon()
	}
}

// AdvanceHorizon raises the horizon to what every member has seen. A node that knows no other member does not raise it:
// the node may be restored from a backup made before it met them, and the files that it has lost would then count as
// deleted. It still drops its tombstones, which no peer needs.
func (s *Manager) AdvanceHorizon() {
	if s.o.Guest { // a guest gets its horizon from the members, and none of them needs its tombstones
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

// before returns v, with the stamp of op's node lowered so that it does not include op.
func before(v merkle.Vector, op merkle.Component) merkle.Vector {
	i := slices.IndexFunc(v, func(c merkle.Component) bool { return c.Node == op.Node && c.Stamp >= op.Stamp })
	if i < 0 || op.Stamp <= 1 {
		return v
	}
	v = slices.Clone(v)
	v[i].Stamp = op.Stamp - 1
	return v
}

// raiseHorizon sets the horizon to h, and drops the tombstones at or below it.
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
