package discover

import (
	"net"
	"net/netip"
	"slices"

	"resonate/pkg/sys/localnet"
)

// An interfaces is this machine's links that support multicast DNS, and the address to announce there.
type interfaces struct {
	links []link
	only  netip.Addr // the one address that is listened on; zero: all
}

// A link is an interface with its addresses.
type link struct {
	dev      net.Interface
	prefixes []netip.Prefix // the machine's addresses, with their prefix lengths
}

// announced returns the port to announce for a node that listens at these addresses, or 0, and place.only for it.
func announced(at []netip.AddrPort) (port uint16, only netip.Addr) {
	for _, a := range at {
		switch ip := a.Addr().Unmap(); {
		case ip.IsUnspecified():
			return a.Port(), only
		case !ip.IsLoopback():
			return a.Port(), ip
		}
	}
	return 0, only
}

// findPlace returns the place of the nodes that listen on one address, or on all if that is zero.
func findPlace(only netip.Addr) interfaces {
	p := interfaces{only: only}
	for _, dev := range localnet.Interfaces() {
		l := link{dev: dev, prefixes: localnet.Prefixes(dev)}
		if len(l.prefixes) > 0 && (!p.only.IsValid() || l.has(p.only)) {
			p.links = append(p.links, l)
		}
	}
	return p
}

func (l link) has(addr netip.Addr) bool {
	return slices.ContainsFunc(l.prefixes, func(p netip.Prefix) bool { return p.Addr() == addr.WithZone("") })
}

// equal reports whether two places are the same.
func (p interfaces) equal(q interfaces) bool {
	return p.only == q.only && slices.EqualFunc(p.links, q.links, func(a, b link) bool {
		return a.dev.Index == b.dev.Index && a.dev.Name == b.dev.Name && slices.Equal(a.prefixes, b.prefixes)
	})
}

// near reports whether an untrusted address is another machine's on one of the links. Nobody must be able to make this
// node dial a remote host, or itself.
func (p interfaces) near(addr netip.Addr) bool {
	if addr.IsUnspecified() || addr.IsLoopback() || addr.IsMulticast() || addr.IsLinkLocalUnicast() && addr.Is6() && addr.Zone() == "" {
		return false
	}
	near := false
	for _, l := range p.links {
		if l.has(addr) {
			return false
		}
		for _, prefix := range l.prefixes {
			near = near || prefix.Contains(addr.WithZone("")) && (addr.Zone() == "" || addr.Zone() == l.dev.Name)
		}
	}
	return near
}

func (p interfaces) interfaces() []net.Interface {
	out := make([]net.Interface, len(p.links))
	for i, l := range p.links {
		out[i] = l.dev
	}
	return out
}
