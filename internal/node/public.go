package node

import (
	"net/netip"
	"slices"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/internal/network/portmap"
	"resonate/internal/network/relay"
	"resonate/merkle"
)

// machinePublic returns the public address of the user's Port, which leads to this node too. It is zero if the user
// has asked for none, or the host does not run.
func machinePublic(n *Node) control.Public {
	if len(n.sharedPort()) == 0 {
		return control.Public{}
	}
	return control.Public(portmap.Read(n.machines.store.Dir()))
}

// withPublic adds the public addresses to the local ones. They follow the first two, because peers cut long lists.
func withPublic(local, public []string) []string {
	if len(local) == 0 { // the node listens only on loopback
		return nil
	}
	public = slices.DeleteFunc(slices.Clone(public), func(addr string) bool { return slices.Contains(local, addr) })
	return slices.Insert(local, min(len(local), 2), public...)
}

// fromOutside returns where a joiner or a device in another network reaches n. That includes a global IPv6 address,
// which needs no mapping, once the user has asked for a public address.
func fromOutside(n *Node) control.Public {
	p, local := machinePublic(n), public(n.sharedAt())
	if len(local) == 0 || p.IsZero() {
		return control.Public{}
	}
	i := slices.IndexFunc(local, func(addr string) bool {
		at, _ := netip.ParseAddrPort(addr)
		return at.Addr().Is6() && portmap.IsPublic(at.Addr())
	})
	if i >= 0 && !slices.Contains(p.Addresses, local[i]) {
		p.Addresses = append(p.Addresses, local[i])
	}
	return p
}

// publicAmong returns the first announced address that is a DNS name or a public IPv4 address, or "". An IPv6 address
// says little, because most routers block it.
func publicAmong(announced []string) string {
	for _, addr := range announced {
		at, err := netip.ParseAddrPort(addr)
		if err != nil && isTCP(addr) || at.Addr().Is4() && portmap.IsPublic(at.Addr()) {
			return addr
		}
	}
	return ""
}

// isOnlyLocal reports whether a node with these addresses can be dialled, but only in its own network.
func isOnlyLocal(announced []string) bool {
	return len(announced) > 0 && publicAmong(announced) == "" && !slices.ContainsFunc(announced, relay.IsAddress)
}

// notePublic sets the fields of the peers that say whether the internet reaches them.
func notePublic(peers []control.Peer, set *members.Set) {
	for i, p := range peers {
		id, _ := merkle.ParseNodeID(p.ID)
		if m, ok := set.Member(members.ID(id)); ok {
			peers[i].Public, peers[i].OnlyLocal = publicAmong(m.Addresses), isOnlyLocal(m.Addresses)
		}
	}
}

// publicMember returns the name of another member that has a public address and can invite, or "".
func publicMember(set *members.Set) string {
	for _, m := range set.List() {
		if m.ID != set.Key().ID() && !m.Forgotten && !m.Witness && publicAmong(m.Addresses) != "" {
			return m.Label
		}
	}
	return ""
}
