package session

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// A node forwards each change that it receives, so that the change reaches nodes that its author is not connected to.
// If all nodes are connected, that costs a message from each node to each other one. So a node with more than fewPeers
// peers sends them its audience: the nodes to which it announces. A receiver defers forwarding to those nodes. It drops
// the deferred announcements when it learns that the peer has the same root (hub.go), which is the usual case.
//
// Otherwise they are sent late. They are sent at once if anything else is queued behind them, so the order of
// announcements, barriers and loans is the same as without deferring.

// Deferred announcements are sent when none has been added for deferFor, and after deferMost at the latest.
const (
	deferFor  = 3 * time.Second
	deferMost = 30 * time.Second
)

// audiences are the lists that this node and a peer have sent each other.
type audiences struct {
	audience     []merkle.NodeID     // the peer's, sorted
	sentAudience *syncproto.Audience // this node's; nil: none
}

func compareIDs(a, b merkle.NodeID) int { return slices.Compare(a[:], b[:]) }

// updateAudience is called when the peers, or the routes to them, have changed.
func (s *Manager) updateAudience() {
	if len(s.peers) <= fewPeers && s.audience == nil {
		return
	}
	nodes := slices.DeleteFunc(sortedNodes(s.peers), func(id merkle.NodeID) bool {
		return s.peers[id].Indirect || s.peers[id].SendOnly
	})
	nodes = nodes[:min(len(nodes), syncproto.MaxAudience)]
	if s.audience == nil || !slices.Equal(nodes, s.audience.Nodes) {
		s.audience = &syncproto.Audience{Nodes: nodes}
	}
}

// sendAudience is called before announcements are sent. A peer without a hub has few peers, or is of an older release,
// and has no use for the list.
func (s *Manager) sendAudience(p *Peer) {
	if p.sentAudience != s.audience && (!p.hub.IsZero() || p.sentAudience != nil) {
		p.sentAudience = s.audience
		p.transmit(s.audience)
	}
}

func (p *Peer) handleAudience(m *syncproto.Audience) {
	p.audience = slices.SortedFunc(slices.Values(m.Nodes), compareIDs)
}

// reaches reports whether p announces its changes to another peer. p may be nil.
func (p *Peer) reaches(other *Peer) bool {
	if p == nil {
		return false
	}
	_, found := slices.BinarySearchFunc(p.audience, other.ID, compareIDs)
	return found
}

// forward calls queue for each peer except from, which is the source of a change, or nil for a change of this node.
func (s *Manager) forward(from *Peer, queue func(p *Peer)) {
	for _, p := range s.peers {
		if p == from {
			continue
		}
		deferred := from.reaches(p) && (len(p.out) == 0 || p.deferred)
		queue(p)
		if p.deferred = deferred && len(p.out) > 0; p.deferred {
			p.deferredAt = time.Now()
		}
	}
}

// Announce queues path for all peers except the one that its version came from, which may be nil.
func (s *Manager) Announce(path string, from *Peer) {
	s.forward(from, func(p *Peer) { p.Announce(path, true) })
}

// deferredFor returns how much longer the deferred announcements for a peer wait.
func (p *Peer) deferredFor(now time.Time) time.Duration {
	return min(deferFor-now.Sub(p.deferredAt), deferMost-now.Sub(p.heldSince))
}
