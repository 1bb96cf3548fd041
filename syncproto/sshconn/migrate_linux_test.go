package sshconn

import (
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"
)

// Linux answers at all of 127/8. Here 127.0.0.1 stands for a VPN, and 127.0.9.0/24 for the network at home.
func TestSessionMovesToTheLocalNetwork(t *testing.T) {
	server := listenTest(t, newTestIdentity(t), "127.0.9.1:0", trustAll).run(t)
	vpn := newProxy(t, server.addr())
	var atHome atomic.Bool
	laptop := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll, func(n *node) {
		n.timing.netPoll, n.timing.idle = time.Millisecond, span{time.Millisecond, time.Second}
		n.readNetState = func() (s netState) {
			if atHome.Load() {
				s.local = localNetworks{netip.MustParsePrefix("127.0.9.2/24")}
			}
			return s
		}
	}).run(t, vpn.addr())
	first := laptop.next(t)
	laptop.mesh.SetMembers([]Target{{ID: server.identity.id, Addresses: []string{vpn.addr(), server.addr()}}})
	if p := laptop.mesh.Peers()[0]; p.Address != vpn.addr() || p.InUse != "" {
		t.Errorf("away: got the address %s, and %q in use", p.Address, p.InUse)
	}
	atHome.Store(true)
	if err := wantEnd(t, first); !endedFor(err, errMovingToLocal) {
		t.Errorf("the session over the VPN ended with %v", err)
	}
	if got := laptop.next(t).Addr(); got != server.addr() {
		t.Errorf("the next session uses %s, want %s", got, server.addr())
	}
	if p := laptop.mesh.Peers()[0]; p.Address != vpn.addr() || p.InUse != server.addr() {
		t.Errorf("at home: got the address %s, and %q in use", p.Address, p.InUse)
	}
}

func TestLocalAddresses(t *testing.T) {
	t.Parallel()
	home := localNetworks{netip.MustParsePrefix("192.168.1.7/24"), netip.MustParsePrefix("fd00::7/64")}
	for name, want := range map[string]bool{
		"192.168.1.2:7373": true, "[fd00::2]:7373": true, "192.168.1.7:7374": false, "100.64.0.1:7373": false, "nas:7373": false,
	} {
		if home.has(TCP(name)) != want {
			t.Errorf("%s: want local: %v", name, want)
		}
	}
	for _, p := range readLocalNetworks() {
		if net.IP(p.Addr().AsSlice()).IsLoopback() {
			t.Errorf("%s counts as a local network", p)
		}
	}
}
