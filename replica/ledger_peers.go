package replica

import (
	"slices"

	"resonate/members"
	"resonate/merkle"
	"resonate/replica/internal/core/peers/session"
)

type peer = session.Peer

// Members returns the set of members. Only ChangeMembers may change it.
func (r *Replica) Members() *members.Set { return r.sessions.Members() }

// Name returns this node's name. Any goroutine may call it.
func (r *Replica) Name() string { return session.Name(r.folder) }

func (r *Replica) isConnected(p *peer) bool { return r.peers[p.ID] == p }

// isAway reports whether n is another member, and is not connected.
func (r *Replica) isAway(n merkle.NodeID) bool {
	_, member := r.members[n]
	return member && n != r.self && r.peers[n] == nil
}

// otherMembers returns the other members that can store files.
func (r *Replica) otherMembers() []merkle.NodeID {
	all := merkle.SortedNodes(r.members)
	for _, m := range r.sessions.Members().List() { // r.members learns of a distant one only with a peer's root
		if id := merkle.NodeID(m.ID); !m.Forgotten && !m.Store && !slices.Contains(all, id) {
			all = append(all, id)
		}
	}
	return slices.DeleteFunc(all, func(id merkle.NodeID) bool { return id == r.self || r.sessions.IsWitness(id) })
}

// expectsPeers reports whether the user has configured any peer.
func (r *Replica) expectsPeers() bool {
	if r.o.Network == nil {
		return false
	}
	_, peers := r.o.Network()
	return len(peers) > 0
}

// equalToAny reports whether a connected peer has the same tree.
func (r *Replica) equalToAny() bool {
	root := r.tree.Root().State
	return anyKey(r.peers, func(id merkle.NodeID) bool { return r.peers[id].Root == root })
}

// sharesLocks reports whether the cluster has another member, which locks must keep out.
func (r *Replica) sharesLocks() bool {
	return slices.ContainsFunc(r.Members().List(), func(m members.Member) bool {
		return m.ID != members.ID(r.self) && !m.Forgotten && !m.Store
	})
}

func anyKey[K comparable, V any](m map[K]V, covers func(K) bool) bool {
	for path := range m {
		if covers(path) {
			return true
		}
	}
	return false
}
