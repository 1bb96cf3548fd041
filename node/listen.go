package node

import (
	"cmp"
	"fmt"
	"net"
	"slices"

	"resonate/members"
)

// listenPublicly makes this node listen on all addresses from now on, unless -listen is set. After a join it also
// stores the address, and the node that answered there.
func (n *Node) listenPublicly(joined string, inviter members.Key) error {
	err := n.remember(func(r *reach) {
		r.open = true
		if joined == "" {
			return
		}
		if r.met[joined] = inviter.ID().String(); !slices.Contains(r.joined, joined) {
			r.joined = append(r.joined, joined)
		}
	})
	if err != nil {
		return err
	}
	if err := n.endpoint.ListenOn(n.listenAt()); err != nil {
		return fmt.Errorf("%w; name an address of this machine with -listen", err)
	}
	n.wake()
	return n.mesh.Load().SetPeers(n.dialled())
}

// ownAddresses returns the HOST:PORT addresses at which other machines may reach this node; none while it listens on
// loopback. The source addresses of its routes come first, because it may have hundreds of useless ones for containers.
func (n *Node) ownAddresses() []string {
	var out []string
	for _, a := range n.listensAt() {
		if addr := a.String(); !a.IP.IsLoopback() && !slices.Contains(out, addr) {
			out = append(out, addr)
		}
	}
	slices.Sort(out)
	if len(out) > 1 {
		ways := routeSources()
		slices.SortStableFunc(out, func(a, b string) int { return cmp.Compare(rankOf(ways, a), rankOf(ways, b)) })
	}
	return out[:min(len(out), maxOwnAddresses)]
}

// maxOwnAddresses is how many addresses this node announces.
const maxOwnAddresses = 8

// listensAt returns where this node listens. It expands a wildcard to loopback and the addresses that others may reach.
func (n *Node) listensAt() []*net.TCPAddr {
	var out []*net.TCPAddr
	for _, a := range n.endpoint.Addrs() {
		tcp, ok := a.(*net.TCPAddr)
		switch {
		case !ok:
		case !tcp.IP.IsUnspecified():
			out = append(out, tcp)
		default:
			for _, ip := range machineAddresses() {
				out = append(out, &net.TCPAddr{IP: ip, Port: tcp.Port})
			}
		}
	}
	return out
}

// machineAddresses returns this machine's addresses, except link-local ones.
func machineAddresses() []net.IP {
	all, _ := net.InterfaceAddrs() // on failure, none is announced
	var out []net.IP
	for _, a := range all {
		if ip, ok := a.(*net.IPNet); ok && (ip.IP.IsGlobalUnicast() || ip.IP.IsLoopback()) {
			out = append(out, ip.IP)
		}
	}
	return out
}

// routeSources returns the source addresses of this machine's default routes. It sends no packets.
func routeSources() []net.IP {
	var out []net.IP
	for _, far := range []string{"192.0.2.1:9", "[2001:db8::1]:9"} { // reserved for documentation (RFC 5737, RFC 3849)
		if conn, err := net.Dial("udp", far); err == nil {
			out = append(out, conn.LocalAddr().(*net.UDPAddr).IP)
			conn.Close()
		}
	}
	return out
}

// rankOf returns the position of a HOST:PORT among ways, or the position after the last.
func rankOf(ways []net.IP, addr string) int {
	host, _, _ := net.SplitHostPort(addr)
	if i := slices.IndexFunc(ways, func(ip net.IP) bool { return ip.String() == host }); i >= 0 {
		return i
	}
	return len(ways)
}
