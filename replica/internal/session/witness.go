package session

import (
	"resonate/members"
	"resonate/merkle"
)

// A witness is a member without files, which votes on locks. Its peers treat it as a send-only node (sendonly.go) that
// has nothing to send. They announce no change to it, never wait for it, and do not compare trees with it. Tombstones
// are dropped whatever it has seen. A witness declares itself in the set of members.

// IsWitness reports whether a node has no files.
func (s *Manager) IsWitness(id merkle.NodeID) bool {
	if id == s.self {
		return s.o.Witness
	}
	m, _ := s.cluster.Member(members.ID(id))
	return m.Witness
}

// Compares reports whether this node's tree and a peer's should become equal.
func (s *Manager) Compares(p *Peer) bool { return !s.o.Witness && !s.IsWitness(p.ID) }
