package sshconn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Address is where a peer is reached.
type Address struct {
	Name string // HOST:PORT, with an IPv6 address in brackets; with Dial, a name for display
	// Dial, if set, replaces TCP for each connection; see DialProgram. It is called concurrently.
	Dial func(ctx context.Context) (net.Conn, error)
	// Met is the node that answered at this address when it was configured, or zero if unknown. The address is not
	// dialled while there is any session with that node. The next node to answer there replaces it.
	Met NodeID
	// Last is the node that was at this address in an earlier run, or zero. It only keeps Peers from listing it twice.
	Last NodeID
	// To names the node that DialJoin or DialList wants, in case several share the port. A Mesh sets it by itself.
	To Tag

	relay bool // Dial calls through the mesh's relay
}

// isCommand reports whether a is dialled by the user's own means, such as ssh(1), where each connection is expensive.
func (a Address) isCommand() bool { return a.Dial != nil && !a.relay }

// TCP returns the address HOST:PORT, as NewMesh and SetPeers take it.
func TCP(hostPort string) Address { return Address{Name: hostPort} }

// Target is a member to dial: its ID and its possible addresses (HOST:PORT). One may name its relay: see RelayPrefix.
type Target struct {
	ID        NodeID
	Addresses []string
}

// maxAddresses limits how many addresses of a member are tried, since other nodes supply them. Each may take several
// seconds, so further ones would be useless.
const maxAddresses = 16

// check validates the address.
func (a Address) check() error {
	if a.Dial != nil {
		return nil
	}
	host, port, err := net.SplitHostPort(a.Name)
	if err == nil && host == "" {
		err = errors.New("no host")
	}
	if err == nil {
		if n, e := strconv.ParseUint(port, 10, 16); e != nil || n == 0 {
			err = fmt.Errorf("port %q is not a number from 1 to 65535", port)
		}
	}
	if err != nil {
		return fmt.Errorf("peer address %q: %w: want HOST:PORT, such as example.net:4321 or [2001:db8::1]:4321", a.Name, err)
	}
	return nil
}

// isLoopback reports whether a is a loopback address.
func (a Address) isLoopback() bool {
	host, _, err := net.SplitHostPort(a.Name)
	if err != nil || a.Dial != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// isSame reports whether two addresses are equal, or are one port of this machine.
func (a Address) isSame(b Address) bool {
	port := func(name string) string { return name[strings.LastIndexByte(name, ':')+1:] }
	return a.Name == b.Name || a.isLoopback() && b.isLoopback() && port(a.Name) == port(b.Name)
}

func names(addrs []Address) []string {
	out := make([]string, len(addrs))
	for i, a := range addrs {
		out[i] = a.Name
	}
	return out
}

// SetPeers replaces the addresses that the user configured. Any trusted node that answers there is a peer. An address
// whose name stays in the list is not affected, unless it has lost the node that was met there. A removed address is no
// longer dialled, but its session continues; use Drop to end it. On error, nothing changes.
func (m *Mesh) SetPeers(addrs []Address) error {
	for _, a := range addrs {
		if err := a.check(); err != nil {
			return err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.peers
	m.peers = nil
	for _, a := range addrs {
		same := func(d *dialler) bool { return d.name == a.Name }
		if slices.ContainsFunc(m.peers, same) {
			continue
		}
		if i := slices.IndexFunc(old, same); i >= 0 && !m.waitsForOther(old[i], a) {
			old[i].noteMet(a.Met)
			old[i].last = a.Last
			m.peers = append(m.peers, old[i])
			old = slices.Delete(old, i, i+1)
			continue
		}
		d := newDialler(a.Name, a)
		d.met, d.id, d.known = a.Met, a.Met, a.Met != NodeID{}
		d.last = a.Last
		m.peers = append(m.peers, d)
		m.launch(d)
	}
	for _, d := range old {
		d.stop()
	}
	return nil
}

// waitsForOther reports whether d has a session with a node whose address a, of the same name, no longer is. The caller
// holds the mutex.
func (m *Mesh) waitsForOther(d *dialler, a Address) bool {
	return d.met != NodeID{} && d.met != a.Met && m.claims[d.met] != nil
}

// noteMet notes the node that was met at the address. A dial goes on, since it may be the one that has met that node.
// The caller holds the mesh's mutex.
func (d *dialler) noteMet(met NodeID) {
	if replaced := d.met != (NodeID{}) && d.met != met; replaced && d.id == d.met {
		d.id, d.known = met, met != NodeID{}
		d.retryNow()
	}
	d.met = met
}

// SetMembers replaces the members that are dialled in addition to the configured addresses. Whenever there is no
// session with a member, its addresses are tried until that node answers. This node itself is skipped, and so
// are invalid addresses, since other nodes supply them. A member without addresses has to dial us. A removed member is
// no longer dialled; use Drop to end its session.
func (m *Mesh) SetMembers(targets []Target) {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.members
	m.members = make(map[NodeID]*dialler, len(targets))
	for _, t := range targets {
		if t.ID == m.endpoint.identity.id || m.members[t.ID] != nil {
			continue
		}
		addrs := t.usable()
		d := old[t.ID]
		delete(old, t.ID)
		switch {
		case d == nil:
			d = newDialler(t.ID.String(), addrs...)
			d.member, d.id, d.known, d.relay = true, t.ID, true, t.announcedRelay()
			m.launch(d)
		case !sameNames(d.addrs, addrs): // ignoring order: see prefer
			d.addrs = addrs
			d.retryNow()
		}
		if relay := t.announcedRelay(); relay != d.relay {
			d.relay = relay
			d.retryNow()
		}
		m.members[t.ID] = d
	}
	for _, d := range old {
		d.stop()
	}
}

func sameNames(a, b []Address) bool {
	return slices.Equal(slices.Sorted(slices.Values(names(a))), slices.Sorted(slices.Values(names(b))))
}

func (t Target) usable() []Address {
	var out []Address
	for _, name := range t.Addresses {
		if strings.HasPrefix(name, RelayPrefix) {
			continue
		}
		if a := TCP(name); a.check() == nil && len(out) < maxAddresses && !slices.Contains(names(out), name) {
			out = append(out, a)
		}
	}
	return out
}

// Drop ends the session with a node: it sends the reason, and closes the connections within half a second. Drop does
// not wait for that. Make Config.Trusted reject the node's key first, so that connections in progress fail too.
func (m *Mesh) Drop(id NodeID, reason error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.departed, id)
	if c := m.claims[id]; c != nil {
		c.dropped = true
		m.abort(c, serveError{reason})
	}
}

// DialNow dials all disconnected peers without waiting for their backoff.
func (m *Mesh) DialNow() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.eachDialler((*dialler).retryNow)
}

// eachDialler calls f for all diallers. The caller holds the mutex.
func (m *Mesh) eachDialler(f func(*dialler)) {
	for _, d := range m.peers {
		f(d)
	}
	for _, d := range m.members {
		f(d)
	}
}

// launch starts a dialler if the mesh is running; otherwise Run starts it later. The caller holds m.mu, so that Run
// waits for every dialler that was started.
func (m *Mesh) launch(d *dialler) {
	if m.ctx == nil || m.ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithCancel(m.ctx)
	d.cancel = cancel
	m.wg.Go(func() {
		defer cancel()
		m.keepDialling(ctx, d)
	})
}
