// Package localnet finds the local networks that this machine is in.
package localnet

import (
	"net"
	"net/netip"
)

// Interfaces returns the interfaces that are up and have multicast, or none if the system does not say. Those of VPNs
// are point to point, or have no multicast.
func Interfaces() (found []net.Interface) {
	const need, never = net.FlagUp | net.FlagMulticast, net.FlagLoopback | net.FlagPointToPoint
	all, _ := net.Interfaces()
	for _, dev := range all {
		if dev.Flags&need == need && dev.Flags&never == 0 {
			found = append(found, dev)
		}
	}
	return found
}

// Prefixes returns the machine's addresses on an interface, with their prefix lengths.
func Prefixes(dev net.Interface) (found []netip.Prefix) {
	addrs, _ := dev.Addrs() // fails if the interface was removed
	for _, a := range addrs {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			found = append(found, prefix)
		}
	}
	return found
}
