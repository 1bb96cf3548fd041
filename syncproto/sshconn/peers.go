package sshconn

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// State is the connection state of a peer.
type State string

const (
	Connecting State = "connecting" // being dialled
	Connected  State = "connected"
	Refused    State = "refused" // one side rejects the other; see Err
	Away       State = "away"    // not reached; dialled again at NextTry
	Self       State = "self"    // the address is this node's; not dialled until the network changes
)

// PeerState describes a configured address, a member, or a peer that has only dialled this node.
type PeerState struct {
	Address   string   // as configured; otherwise the current, last or first-tried address
	Addresses []string // all addresses that are dialled; Address is first if it is among them
	InUse     string   // where the session reaches the peer, if that is not the configured Address
	ID        NodeID   // zero if not known
	State     State
	Since     time.Time
	NextTry   time.Time // zero if not about to be dialled
	Err       error     // of the last attempt or session; nil while connected
	Session   *Session  // nil unless connected
}

// Peers returns the state of all peers. The configured addresses come first, in order. Then follow, sorted by ID, the
// members not known to be at one of these addresses, and the peers that have only dialled this node.
func (m *Mesh) Peers() []PeerState {
	m.mu.Lock()
	defer m.mu.Unlock()
	var list, others []PeerState
	notified := make(map[NodeID]bool)
	for _, d := range m.peers {
		p := m.peerState(d)
		if member := m.presumedAt(d); member != nil {
			if p.ID = member.id; m.peerState(member).Session != nil {
				p = m.peerState(member)
			}
		}
		p.Address, p.Addresses = d.addrs[0].Name, names(d.addrs)
		if member := m.members[p.ID]; member != nil {
			p.Addresses = append(p.Addresses, slices.DeleteFunc(names(member.addrs), func(name string) bool { return name == p.Address })...)
		}
		if at := p.Session.reachedAt(p.Addresses); at != p.Address {
			p.InUse = at
		}
		notified[p.ID] = true
		list = append(list, p)
	}
	for id, d := range m.members {
		if !notified[id] {
			notified[id] = true
			p := m.peerState(d)
			if left, was := m.departed[id]; was && p.Session == nil && len(d.addrs) == 0 {
				p = left // why it left is more useful than errNoAddress
			}
			p.Addresses = names(d.addrs)
			if p.Session == nil && len(d.addrs) > 0 {
				p.Address = d.addrs[0].Name
			}
			others = append(others, p)
		}
	}
	for id, c := range m.claims {
		if c.session != nil && !notified[id] {
			notified[id] = true
			others = append(others, c.peerState())
		}
	}
	for id, p := range m.departed {
		if !notified[id] {
			others = append(others, p)
		}
	}
	slices.SortFunc(others, func(a, b PeerState) int {
		return cmp.Or(a.ID.compare(b.ID), cmp.Compare(a.Address, b.Address))
	})
	return append(list, others...)
}

// presumedAt returns the member that a configured address belongs to, while nobody has answered there: the one that
// has this address, or else the one that was there last. It may return nil. The caller holds m.mu.
func (m *Mesh) presumedAt(d *dialler) *dialler {
	if d.known || d.state.State == Self || stateAfter(d.state.Err) == Refused {
		return nil
	}
	member, matches := m.members[d.last], 0
	for _, other := range m.members {
		if slices.ContainsFunc(other.addrs, d.addrs[0].isSame) {
			member, matches = other, matches+1
		}
	}
	// Before the first dial has failed, a pass must not take the member's session for that of this address.
	if member == nil || matches > 1 || d.state.Err == nil && m.claims[member.id] != nil {
		return nil
	}
	return member
}

// reachedAt returns the address that a session uses: if the peer has dialled, the one of known with the IP address that
// it came from. It returns "" for a nil session, a relayed one, and a peer's login.
func (s *Session) reachedAt(known []string) string {
	if s == nil || s.control.route() == Relayed {
		return ""
	}
	if s.dialled && !s.control.addr.relay {
		return s.control.addr.Name
	}
	from := addrPortOf(s.control.conn.RemoteAddr()).Addr()
	if !from.IsValid() {
		return ""
	}
	for _, name := range known {
		if at, err := netip.ParseAddrPort(name); err == nil && at.Addr().Unmap() == from || from.IsLoopback() && TCP(name).isLoopback() {
			return name
		}
	}
	return s.Addr()
}

// peerState returns the state of a dialler's peer, without its addresses. The caller holds m.mu.
func (m *Mesh) peerState(d *dialler) PeerState {
	p := d.state
	if !d.known {
		return p
	}
	p.ID = d.id
	if c := m.claims[d.id]; c != nil && c.session != nil {
		return c.peerState()
	}
	return p
}

func (c *claim) peerState() PeerState {
	return PeerState{Address: c.session.Addr(), ID: c.id, State: Connected, Since: c.since, Session: c.session}
}
