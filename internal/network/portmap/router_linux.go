package portmap

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"resonate/pkg/sys/localnet"
)

// hardwareAddress returns that of a router if the system knows it, or else "".
func hardwareAddress(_ context.Context, r router) string {
	table, _ := os.ReadFile("/proc/net/arp")
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line) // address, type, flags, hardware address, mask, device
		if len(f) != 6 || f[0] != r.addr.String() || f[2] == "0x0" {
			continue
		}
		isLocal := func(p netip.Prefix) bool { return p.Addr() == r.local } // two networks may use the same addresses
		if dev, err := net.InterfaceByName(f[5]); err == nil && slices.ContainsFunc(localnet.Prefixes(*dev), isLocal) {
			return f[3]
		}
	}
	return ""
}
