package node

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"resonate/internal/network/discover"
	"resonate/syncproto/sshconn"
)

// discover announces this node on the local network, and finds addresses for members that are not connected. These are
// neither stored nor passed on. They are dialled like announced addresses, with the same key check. Without
// Options.Discover, it does so only while a paired machine answers at none of its addresses.
func (n *Node) discover(ctx context.Context) error {
	c := discover.Config{
		Own: discover.Key(n.replica.Members().Key()), At: n.listening, Wanted: n.missing, Log: n.o.Folder.Log,
		Found: func(found map[discover.Key][]string) {
			n.mu.Lock()
			news := !maps.EqualFunc(n.found, found, slices.Equal)
			n.found = found
			n.mu.Unlock()
			if news {
				n.wake()
			}
		},
	}
	if !n.o.Discover {
		c.Contacts = n.remoteContacts
	}
	if n.o.Shared != nil {
		return n.o.Shared.searcher.Run(ctx, c)
	}
	return discover.Run(ctx, c)
}

// listening returns the node's own port, or else the shared one.
func (n *Node) listening() []netip.AddrPort {
	if own := boundBy(n.endpoint); len(own) > 0 {
		return own
	}
	if at := *n.ports.allowed.Load(); at.IsValid() && !at.IsUnspecified() {
		return n.sharedAt()
	}
	return n.sharedPort()
}

// missing returns the keys of the members that are not connected.
func (n *Node) missing() []discover.Key {
	connected := make(map[sshconn.NodeID]bool)
	for _, p := range n.mesh.Load().Peers() {
		connected[p.ID] = p.Session != nil
	}
	set := n.replica.Members()
	own := set.Key().ID()
	if set.Forgotten(own) {
		return nil
	}
	var out []discover.Key
	for _, m := range set.List() {
		if m.ID != own && !m.Forgotten && !m.Store && !connected[meshID(m.Key)] {
			out = append(out, discover.Key(m.Key))
		}
	}
	return out
}
