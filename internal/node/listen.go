package node

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"resonate/internal/network/members"
	"resonate/syncproto/sshconn"
)

const loopbackHost = "127.0.0.1"

// ports says where a node is reached.
type ports struct {
	use     portUse
	router  *router
	allowed atomic.Pointer[netip.Addr] // what host stands for; zero: all addresses
	interim atomic.Bool                // the port is only for this pass, and is not announced

	mu   sync.Mutex // held while the node's port is opened or moved
	host string     // the last result of listenHost
}

// openPorts creates the endpoint, and listens.
func (n *Node) openPorts(c sshconn.Config) (err error) {
	n.ports.router = &router{states: n.offers.agent.Store.Dir}
	if p := n.o.Shared; p != nil {
		n.ports.router = &p.router
	}
	c.Route, c.Devices = n.ports.router.route, n.ports.router.devices(n.o.Folder.StateHome)
	if n.endpoint, err = sshconn.Listen(nil, c); err != nil {
		return err
	}
	restoreInvitation(&n.invitation, n.replica.State())
	n.ports.use = n.choosePortUse()
	return n.adjustPorts()
}

// share lets the ports of this process lead to the node.
func (n *Node) share() { n.ports.router.nodes.Store(n.tag(), n) }

// unshare undoes share and choosePortUse.
func (n *Node) unshare() {
	if p := n.o.Shared; p != nil {
		p.router.nodes.CompareAndDelete(n.tag(), n)
		p.owner.CompareAndSwap(n, nil)
	}
}

func (n *Node) tag() sshconn.Tag { return n.replica.Identity().ID().Tag() }

// listenHost returns the address on which the node may be reached; "" stands for all.
func (n *Node) listenHost() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	host := n.o.Listen
	if p := n.o.Shared; p != nil {
		host = cmp.Or(host, p.o.Listen)
	}
	if host == "" && !n.reach.open && !n.o.Inviting {
		return loopbackHost
	}
	return host
}

// allows reports whether the node may be reached at an address of this machine, whichever port that is.
func (n *Node) allows(local netip.Addr) bool {
	at := n.ports.allowed.Load()
	switch local = local.Unmap().WithZone(""); {
	case at == nil:
		return false
	case *at == netip.IPv4Unspecified():
		return local.Is4()
	}
	return !at.IsValid() || at.IsUnspecified() || *at == local
}

// adjustPorts opens or moves the node's port, as its state requires.
func (n *Node) adjustPorts() error {
	p := &n.ports
	p.mu.Lock()
	defer p.mu.Unlock()
	if host := n.listenHost(); host != p.host || p.allowed.Load() == nil {
		if err := n.moveTo(host); err != nil {
			return err
		}
	}
	if p.use == ownPort && portOf(n.endpoint) == 0 {
		return n.openOwnPort()
	}
	return nil
}

// moveTo makes the node reachable on another address. The caller holds ports.mu.
func (n *Node) moveTo(host string) error {
	at, err := net.ResolveTCPAddr("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return fmt.Errorf("listen on %s: %w", host, err)
	}
	allowed := at.AddrPort().Addr().Unmap().WithZone("")
	if p := n.o.Shared; p != nil && allowed.String() != loopbackHost {
		if err := p.widen(); err != nil {
			return err
		}
	}
	before := n.ports.host
	if n.ports.host = host; portOf(n.endpoint) != 0 {
		if err := n.listenOn(0); err != nil {
			n.ports.host = before
			return err
		}
	}
	n.ports.allowed.Store(&allowed)
	return nil
}

// listenOn opens a port. 0 keeps the open one, or else picks any. The caller holds ports.mu.
func (n *Node) listenOn(port int) error {
	return n.endpoint.ListenOn([]string{net.JoinHostPort(n.ports.host, strconv.Itoa(port))})
}

// Addr returns the first address that the node listens on: its own, or else that of Options.Shared.
func (n *Node) Addr() net.Addr {
	if own := n.endpoint.Addr(); own != nil || n.o.Shared == nil {
		return own
	}
	return n.o.Shared.Addr()
}

// sharesPort reports whether the node has no port of its own.
func (n *Node) sharesPort() bool { return n.ports.use != ownPort }

// listenPublicly makes this node listen on all addresses from now on, unless -listen is set. After a join it also
// stores the address, and the node that answered there.
func (n *Node) listenPublicly(joined string, inviter members.Key) error {
	err := n.remember(func(r *listenState) {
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
	if err := n.adjustPorts(); err != nil {
		return fmt.Errorf("%w; name an address of this machine with -listen", err)
	}
	n.wake()
	return n.mesh.Load().SetPeers(n.dialled())
}

// How many addresses this node announces: of one port, and in all.
const (
	maxOfOnePort    = 8
	maxOwnAddresses = 12
)

// ownAddresses returns the HOST:PORT addresses at which other machines may reach this node; none while it listens on
// loopback. Those of its own port come first.
func (n *Node) ownAddresses() []string {
	all := withPublic(slices.Concat(public(n.listensAt()), public(n.sharedAt())), machinePublic(n).Addresses)
	return all[:min(len(all), maxOwnAddresses)]
}

// public returns the addresses of one port that are of use to other machines. The source addresses of this machine's
// routes come first, because it may have hundreds of useless ones for containers.
func public(addrs []netip.AddrPort) []string {
	var out []string
	for _, a := range addrs {
		if addr := a.String(); !a.Addr().IsLoopback() && !slices.Contains(out, addr) {
			out = append(out, addr)
		}
	}
	slices.Sort(out)
	if len(out) > 1 {
		ways := routeSources()
		slices.SortStableFunc(out, func(a, b string) int { return cmp.Compare(rankOf(ways, a), rankOf(ways, b)) })
	}
	return out[:min(len(out), maxOfOnePort)]
}

// listensAt returns the addresses of this node's own port.
func (n *Node) listensAt() []netip.AddrPort { return n.expand(boundBy(n.endpoint)) }

// sharedAt returns the addresses of the user's Port at which this node is reached.
func (n *Node) sharedAt() []netip.AddrPort { return n.expand(n.sharedPort()) }

// expand replaces a wildcard with loopback and the addresses that others may reach, as far as the node allows them.
func (n *Node) expand(bound []netip.AddrPort) (out []netip.AddrPort) {
	for _, a := range bound {
		if !a.Addr().IsUnspecified() {
			out = append(out, a)
			continue
		}
		for _, ip := range machineAddresses() {
			if addr, _ := netip.AddrFromSlice(ip); addr.Unmap().Is4() || a.Addr().Is6() {
				out = append(out, netip.AddrPortFrom(addr.Unmap(), a.Port()))
			}
		}
	}
	return slices.DeleteFunc(out, func(a netip.AddrPort) bool { return !n.allows(a.Addr()) })
}

// boundBy returns the addresses of an endpoint's listeners.
func boundBy(e *sshconn.Endpoint) (out []netip.AddrPort) {
	for _, a := range e.Addrs() {
		if tcp, ok := a.(*net.TCPAddr); ok {
			out = append(out, netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), uint16(tcp.Port)))
		}
	}
	return out
}

// portOf returns the port of an endpoint, or 0 if it has none.
func portOf(e *sshconn.Endpoint) int {
	if bound := boundBy(e); len(bound) > 0 {
		return int(bound[0].Port())
	}
	return 0
}

// machineAddresses returns this machine's addresses, except link-local ones.
func machineAddresses() []net.IP {
	all, err := net.InterfaceAddrs()
	if err != nil { // as under Wine
		return []net.IP{net.IPv4(127, 0, 0, 1)}
	}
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
	for _, outside := range []string{"192.0.2.1:9", "[2001:db8::1]:9"} { // reserved for documentation (RFC 5737, RFC 3849)
		if conn, err := net.Dial("udp", outside); err == nil {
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
