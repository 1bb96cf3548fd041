package node

import (
	"errors"
	"regexp"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/syncproto/sshconn"
)

// pausedReason matches the reason that a paused peer gives. All releases send it as text.
var pausedReason = regexp.MustCompile(`\bpeer (reports|closed the session): .* is paused( until \S+)?$`)

// isPaused reports whether a session has ended because one side is paused.
func isPaused(err error) bool {
	return errors.Is(err, replica.ErrPaused) || err != nil && pausedReason.MatchString(err.Error())
}

// network returns this node's address and the state of its peers, for the status.
func (n *Node) network() (string, []control.Peer) {
	mesh := n.mesh.Load()
	if mesh == nil {
		return "", nil
	}
	listen := ""
	if addr := n.Addr(); addr != nil {
		listen = addr.String()
	}
	out := []control.Peer{}
	for _, s := range mesh.Peers() {
		p := control.Peer{Address: s.Address, AddressInUse: s.InUse, State: string(s.State), Since: s.Since}
		if s.ID != (sshconn.NodeID{}) {
			p.ID = shortID(s.ID).String()
		}
		if s.Session == nil {
			p.Since = n.seen.at(s)
		} else {
			// The replica reports the peer as connected once the two have exchanged hellos. A paused peer never does.
			p.State, p.Route = string(sshconn.Connecting), string(s.Session.Route())
			if addr := s.Session.DuplicateAddress(); addr != "" {
				p.Blocked = "two machines use its key, and the one at " + addr + " is locked out; start the clone with -fresh, and join it"
			}
		}
		if !s.NextTry.IsZero() && s.Session == nil {
			p.NextTry = &s.NextTry
		}
		if s.Err != nil && s.Session == nil && n.dials() { // a passive node only seems to lack addresses
			p.Error = s.Err.Error()
			p.Paused = pausedReason.MatchString(p.Error)
		}
		if m, _ := n.replica.Members().Member(members.ID(shortID(s.ID))); m.Portable && p.Error != "" && len(s.Addresses) == 0 {
			p.Error = "a folder on a removable disk is not synced live: run resonate sync on this machine"
		}
		out = append(out, p)
	}
	for _, g := range n.replica.Members().Guests() { // the mesh lists one only while it is connected
		out = append(out, control.Peer{ID: g.ID.String(), Since: n.seen.at(sshconn.PeerState{ID: meshID(g.Key)})})
	}
	return listen, out
}
