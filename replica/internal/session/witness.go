package session

import (
	"resonate/members"
	"resonate/merkle"
)

// A witness is a member without files, which votes on locks. Its peers treat it as a send-only node (sendonly.go) that
// has nothing to send. They announce no change to it, never wait for it, and do not compare trees with it. Tombstones
// are dropped whatever it has seen. A witness declares itself in the set of members.

// IsWitness tells whether a node has no files.
func (r *Manager) IsWitness(id merkle.NodeID) bool {
	if id == r.self {
		return r.o.Witness
	}
	m, _ := r.cluster.Member(members.ID(id))
	return m.Witness
}

// Compares tells whether this node's tree and a peer's are to become the same.
func (r *Manager) Compares(p *Peer) bool { return !r.o.Witness && !r.IsWitness(p.ID) }
