package session

import (
	"encoding/binary"
	"slices"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// This file reduces the number of Root messages (roots.go) in a large cluster.
//
// After a change, each node needs to know that its peers have the same root again, and what they have seen. If each
// node sent that to each other one, the messages would grow with the square of the nodes. So a node with more than
// smallMesh peers chooses a hub: the node with the smallest ID among itself and the peers of its site that have a hub.
// Two nodes with the same hub send their roots only to the hub. The hub answers all at once, and lists the nodes whose
// roots equal its own. A node treats that list like an equal root from each of them.
//
// Convergence does not depend on the hub, or on nodes choosing the same one. Nodes with different hubs send each other
// their roots. If a peer's root is not confirmed within confirmTime, a node asks the peer, and the two send each other
// their roots until these are equal.

// smallMesh is the largest number of peers with which a node sends all its roots and changes to each of them. With more
// peers, an edit would cost over three times as much as with two.
const smallMesh = 4

const (
	// gatherTime is how long the node that collects the roots of a large cluster (the hub) waits for further ones
	// before it answers, unless all are equal.
	gatherTime = 500 * time.Millisecond
	// confirmTime is how long a node waits for the hub to report that a peer has the same root, before it asks that
	// peer itself.
	confirmTime = 3 * time.Second
)

// hubState is what this node knows of a peer's roots. In a large cluster, most of them arrive through a hub: one node
// that collects the roots of the others, and reports which are equal.
type hubState struct {
	hub        merkle.NodeID    // the peer's hub; zero: it has none
	rootID     syncproto.RootID // identifies Peer.Root in a hub's list
	directRoot merkle.Hash      // the last root that came from the peer, and not through the hub
	horizon    merkle.Vector    // what all members had seen, as sent with directRoot
	// passOn is true if this node's only other peer has sent new vectors of what the members have seen. They are passed
	// on to this peer without waiting for more.
	passOn   bool
	dueSince time.Time // when delayRoot began to delay a Root for the peer; zero: none is delayed
}

// chooseHub picks this node's hub: the node that collects the roots in a large cluster, so that not every node sends
// its root to every other. With few peers there is none. Call it when the peers have changed, or when one of them has
// gained or lost a hub.
func (s *Manager) chooseHub() {
	s.hub = merkle.NodeID{}
	if len(s.peers) <= smallMesh || s.o.SendOnly { // the tree of a send-only node may differ for good
		return
	}
	s.hub = s.self
	for id, p := range s.peers {
		if !p.hub.IsZero() && p.Site == s.o.Site && compareIDs(id, s.hub) < 0 {
			s.hub = id
		}
	}
}

// viaHub reports whether this node and a peer learn each other's roots from a third node that collects them, their hub.
// They do not while the last roots that they have sent each other differ.
func (s *Manager) viaHub(p *Peer) bool {
	shared := !s.hub.IsZero() && p.hub == s.hub && p.sentRoot.hub == s.hub
	return shared && s.hub != s.self && s.hub != p.ID && p.directRoot == p.sentRoot.state
}

// unconfirmed reports whether the hub, the node that collects the roots, has failed to confirm in time that a peer has
// this node's root.
func (s *Manager) unconfirmed(p *Peer, now time.Time) bool {
	if p.Root == s.tree.Root().State {
		p.dueSince = time.Time{}
		return false
	}
	if s.LastChange.After(p.dueSince) {
		p.dueSince = time.Time{}
	}
	return !s.delayRoot(p, confirmTime, now)
}

// delayRoot reports whether the Root for p has been due for less than d, and wakes the loop when d is over. The first
// call starts the timer.
func (s *Manager) delayRoot(p *Peer, d time.Duration, now time.Time) bool {
	if p.dueSince.IsZero() {
		p.dueSince = now
	}
	wait := d - now.Sub(p.dueSince)
	if wait > 0 {
		s.loop.WakeIn(wait)
	}
	return wait > 0
}

// hubKnows reports whether p is the node that collects this node's roots (its hub), and would learn nothing from the
// Root that key summarizes.
func (s *Manager) hubKnows(p *Peer, key rootKey) bool {
	if p.ID != s.hub || key.hub != p.sentRoot.hub || key.state != p.sentRoot.state ||
		!p.Seen.Covers(s.catalog.Seen()) || !p.horizon.Covers(s.catalog.Horizon()) {
		return false
	}
	theirs := make(map[merkle.NodeID]merkle.Vector, len(p.Known))
	for _, k := range p.Known {
		theirs[k.Node] = k.Seen
	}
	return !slices.ContainsFunc(s.known(), func(k syncproto.Known) bool { return !theirs[k.Node].Covers(k.Seen) })
}

// An agreement lists the peers that send their roots to this node for collection, as their hub, and have reported the
// same root as it has.
type agreement struct {
	roots    []syncproto.RootID
	hash     merkle.Hash // the hash of roots, to detect changes
	complete bool        // no peer with this node as its hub has reported another root
}

// agreement lists the peers that have chosen this node to collect their roots, and whose roots equal its own. They are
// sent that list, which saves them from sending each other their roots.
func (s *Manager) agreement() agreement {
	a, state := agreement{complete: true}, s.tree.Root().State
	var b []byte
	for _, id := range merkle.SortedNodes(s.peers) {
		switch p := s.peers[id]; {
		case p.hub != s.self:
		case p.Root != state:
			a.complete = false
		case len(a.roots) < syncproto.MaxAudience:
			a.roots = append(a.roots, p.rootID)
			b = binary.AppendUvarint(append(b, p.rootID.Instance[:]...), p.rootID.Serial)
		}
	}
	a.hash = merkle.HashBlock(b)
	return a
}

// describeHub adds to a Root message which node collects this node's roots (its hub), and the serial number by which
// that node refers to this root. It does nothing without a hub.
func (s *Manager) describeHub(m *syncproto.Root) {
	if s.hub.IsZero() {
		return
	}
	if m.State != s.serialRoot {
		s.serial, s.serialRoot = s.serial+1, m.State
	}
	m.Hub, m.Serial = s.hub, s.serial
}

// handleHub handles the fields of a peer's Root that serve to exchange roots through one collecting node, the hub:
// which hub the peer uses, whether it asks for this node's root, and which nodes it reports as having the same root.
// p.Root and p.Seen are set already.
func (s *Manager) handleHub(p *Peer, m *syncproto.Root) {
	changed := p.hub.IsZero() != m.Hub.IsZero()
	if m.State == p.directRoot && len(s.peers) == 2 {
		for _, other := range s.peers {
			other.passOn = other.passOn || other != p
		}
	}
	p.hub, p.rootID.Serial, p.directRoot, p.horizon = m.Hub, m.Serial, m.State, m.Horizon
	if changed {
		s.chooseHub()
	}
	if m.Ask {
		p.sentRoot = rootKey{}
	}
	if len(m.Agree) > 0 && m.State == s.tree.Root().State {
		s.confirm(p, m)
	}
}

// confirm records that the peers in m.Agree have the same root as this node. hub has collected their roots, and has
// sent m.
func (s *Manager) confirm(hub *Peer, m *syncproto.Root) {
	serials := make(map[[16]byte]uint64, len(m.Agree))
	for _, id := range m.Agree {
		serials[id.Instance] = id.Serial
	}
	for _, k := range m.Members {
		p := s.peers[k.Node]
		if p == nil || p.hub.IsZero() || !p.Compared {
			continue
		}
		// The peer may have sent a later root itself, which has overtaken this message.
		if serial, listed := serials[p.rootID.Instance]; listed && serial >= p.rootID.Serial {
			p.Root, p.rootID.Serial = m.State, serial
			p.Seen = p.Seen.Join(k.Seen.Meet(hub.Seen)) // the hub may know of more than is in this tree
			p.noteEqual()
		}
	}
}
