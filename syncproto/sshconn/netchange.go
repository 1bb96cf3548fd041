package sshconn

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"resonate/pkg/sys/localnet"
	"resonate/pkg/timers"
)

const (
	netPollInterval = 4 * time.Second
	minSleep        = 2 * time.Second // a smaller difference may be clock drift
)

// netState is a snapshot for detecting network changes: the machine's addresses, and its uptime with and without
// sleep.
type netState struct {
	addrs     map[string]bool
	local     localNetworks
	up, awake time.Duration
}

func readNetState() netState {
	s := netState{addrs: make(map[string]bool)}
	s.up, s.awake = uptime()
	all, _ := net.InterfaceAddrs() // on error, no address counts as new
	for _, a := range all {
		s.addrs[a.String()] = true
	}
	s.local = readLocalNetworks()
	return s
}

func readLocalNetworks() (networks localNetworks) {
	for _, dev := range localnet.Interfaces() {
		for _, p := range localnet.Prefixes(dev) {
			if !p.Addr().IsLinkLocalUnicast() {
				networks = append(networks, p)
			}
		}
	}
	return networks
}

// changeSince describes a relevant change since then, or returns "". A removed address is not relevant: its connections
// notice that themselves.
func (now netState) changeSince(then netState) string {
	if slept := (now.up - then.up) - (now.awake - then.awake); slept >= minSleep {
		return "the machine slept for " + slept.Round(time.Second).String()
	}
	for a := range now.addrs {
		if !then.addrs[a] {
			return "the machine has a new address, " + a
		}
	}
	for _, p := range now.local {
		if !slices.Contains(then.local, p) {
			return "the machine is in the network " + p.String() + " again"
		}
	}
	return ""
}

// lost reports whether the machine no longer has the local address addr.
func (now netState) lost(addr net.Addr) bool {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok || tcp.IP.IsLoopback() { // all loopback addresses are local, but only one is listed
		return false
	}
	if len(now.addrs) == 0 { // the system does not list them
		return false
	}
	for a := range now.addrs {
		if ip, _, err := net.ParseCIDR(a); err == nil && ip.Equal(tcp.IP) {
			return false
		}
	}
	return true
}

// watchNetwork polls for network changes. After one, it dials disconnected peers and probes all sessions. A
// session whose local address has gone is ended at once.
func (m *Mesh) watchNetwork(ctx context.Context) {
	e := m.endpoint
	then := e.readNetState()
	for {
		if timers.Sleep(ctx, timers.UntilTick(e.timing.netPoll)) != nil {
			return
		}
		now := e.readNetState()
		news := now.changeSince(then)
		if news != "" || !maps.Equal(now.addrs, then.addrs) {
			e.remote.forget()
		}
		if news != "" {
			e.log.Debug("the network may have changed", "why", news)
			m.recheckPeers(now)
		}
		then = now
	}
}

func (m *Mesh) recheckPeers(now netState) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.relay != nil {
		m.relay.NetworkChanged()
	}
	m.eachDialler((*dialler).retryNow)
	for _, c := range m.claims {
		switch {
		case c.session == nil:
		case now.lost(c.control.conn.LocalAddr()):
			c.session.end(fmt.Errorf("%w: this machine no longer has the address %s", errGone, c.control.conn.LocalAddr()))
		default:
			c.session.probe()
		}
	}
}
