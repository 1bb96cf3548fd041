package sshconn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// A Relay makes connections to nodes that cannot be dialled, through a host that both sides can reach.
type Relay interface {
	// Name returns RelayPrefix followed by the relay's HOST:PORT.
	Name() string
	// Call returns a new connection to a node. It is called concurrently.
	Call(ctx context.Context, id NodeID) (RoutedConn, error)
	// MayPunch reports whether Call would now try to make a direct connection to the node.
	MayPunch(id NodeID) bool
	// NetworkChanged is called when the machine has a new address or has slept. It must not block.
	NetworkChanged()
}

// RelayPrefix marks the address by which a member announces its relay: relay/HOST:PORT.
const RelayPrefix = "relay/"

// Route is the way that a connection takes.
type Route string

const (
	Direct  Route = "direct"  // made without a relay
	Punched Route = "punched" // arranged by a relay, but straight through the routers of both sides
	Relayed Route = "relay"   // every byte passes the relay

	// Forwarded is a direct connection whose bytes another process passes on, on the machine that was dialled.
	Forwarded Route = "forwarded"
)

// A RoutedConn is a connection that was made with the help of a relay.
type RoutedConn interface {
	net.Conn
	Route() Route
}

func (l *link) route() Route {
	if c, ok := l.wire.Conn.(RoutedConn); ok {
		return c.Route()
	}
	if isForwarded(l.conn.ServerVersion()) {
		return Forwarded
	}
	return Direct
}

// Route returns the way that the session takes. It is Relayed if any of its connections is.
func (s *Session) Route() Route {
	if slices.ContainsFunc(s.links(), func(l *link) bool { return l.route() == Relayed }) {
		return Relayed
	}
	return s.control.route()
}

var errRelayChanged = errors.New("the relay is no longer used")

// SetRelay sets the relay through which members are called if their addresses do not answer first; nil means none.
// Every member is called, because it may have got its relay after the two last met. Relayed sessions end.
func (m *Mesh) SetRelay(r Relay) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.relay = r
	for _, c := range m.claims {
		if c.session != nil && c.session.Route() == Relayed {
			c.session.end(errRelayChanged)
		}
	}
	m.eachDialler((*dialler).retryNow)
}

// AcceptCall takes ownership of a connection that the relay has made for caller. It is limited like one from a
// listener, but counted by the caller's key: all callers have the relay's address. AcceptCall does not block.
func (m *Mesh) AcceptCall(conn RoutedConn, caller NodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx == nil || m.ctx.Err() != nil {
		conn.Close()
		return
	}
	source := [16]byte(caller[:])
	source[0] = 0xff // a multicast address, which no TCP connection comes from
	m.admit(m.ctx, &pendingConn{wire: m.endpoint.wireAfter(conn, nil), source: netip.PrefixFrom(netip.AddrFrom16(source), 128)})
}

// relayAddress returns the address that calls a node through r.
func relayAddress(r Relay, id NodeID) Address {
	return Address{Name: r.Name(), relay: true, Dial: func(ctx context.Context) (net.Conn, error) { return r.Call(ctx, id) }}
}

// announcedRelay returns the relay among a member's addresses, or "".
func (t Target) announcedRelay() string {
	if i := slices.IndexFunc(t.Addresses, func(a string) bool { return strings.HasPrefix(a, RelayPrefix) }); i >= 0 {
		return t.Addresses[i]
	}
	return ""
}

// relayAdvice returns an error if the dialler's member uses a relay that this node does not. The caller holds m.mu.
func (m *Mesh) relayAdvice(d *dialler) error {
	if d.relay == "" || m.relay != nil && m.relay.Name() == d.relay {
		return nil
	}
	unless := ""
	if m.relay != nil { // a relay behind a router has one address inside, and another outside
		unless = ", unless it has that one under another address"
	}
	return fmt.Errorf("the peer uses the relay %s: give this node the same one with -relay%s", strings.TrimPrefix(d.relay, RelayPrefix), unless)
}
