package sshconn

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"resonate/pkg/timers"
)

// A session takes whichever way answers first. It later moves to a better one: from a relay to any direct connection,
// and from a VPN or the internet to the local network.

var (
	errMoving        = errors.New("moving from the relay to a direct connection")
	errMovingToLocal = errors.New("moving to the local network")
)

// endedFor reports whether either side has ended a session for the given reason.
func endedFor(err, reason error) bool {
	theirs, ok := errors.AsType[*DisconnectError](err)
	return errors.Is(err, reason) || ok && theirs.Reason == reason.Error()
}

// maxLocalPause is the longest pause between two tries of an address in the local network. In another network with the
// same numbers, it is a stranger's.
const maxLocalPause = time.Hour

// maxLocalWait is how long a busy session is left alone before it moves to the local network. That is much faster, and
// transfers continue where they were.
const maxLocalWait = 2 * time.Second

// awaitBetterWay looks for a better way to the peer for as long as c's session lasts. When there is one, it ends the
// session and returns the first connection for the next one. It returns nil once the session has ended.
func (m *Mesh) awaitBetterWay(ctx context.Context, d *dialler, c *claim) *link {
	t := m.endpoint.timing
	pause := t.direct.least // soon, since the worse way may only have been faster
	for due := time.After(pause); ; {
		select {
		case <-due:
		case <-d.wake: // the network or the peer's addresses may have changed
			pause = t.direct.least
		case <-c.gone:
			return nil
		case <-ctx.Done():
			return nil
		}
		m.mu.Lock()
		s := c.session
		m.mu.Unlock()
		var l *link
		switch {
		case s == nil:
		case s.Route() == Relayed:
			l = m.moveSession(ctx, s, errMoving, func(ctx context.Context) *link { return m.reachDirectly(ctx, d, s.peer) })
			pause = t.direct.most
		case len(m.localWays(d, s)) > 0:
			l = m.moveSession(ctx, s, errMovingToLocal, func(ctx context.Context) *link {
				l, _ := m.race(ctx, race{addrs: m.localWays(d, s), want: &s.peer})
				return l
			})
			pause = min(2*pause, maxLocalPause)
		default:
			due = nil
			continue
		}
		if l != nil {
			return l
		}
		due = time.After(pause)
	}
}

// moveSession ends s for a reason, once it is idle, if reach finds another connection. It returns that, or nil.
func (m *Mesh) moveSession(ctx context.Context, s *Session, reason error, reach func(context.Context) *link) *link {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	l := reach(ctx)
	if l == nil {
		return nil
	}
	l.dismiss() // the peer would not keep it for as long as s may be busy
	within := m.endpoint.timing.idle
	if reason == errMovingToLocal {
		within.most = min(within.most, maxLocalWait)
	}
	s.awaitIdle(ctx, within)
	if l = reach(ctx); l != nil {
		s.end(reason)
	}
	return l
}

// localWays returns the dialler's addresses in this machine's local networks, unless s uses such a network or a
// command.
func (m *Mesh) localWays(d *dialler, s *Session) []Address {
	at := addrPortOf(s.control.conn.RemoteAddr()).Addr()
	if !at.IsValid() || at.IsLinkLocalUnicast() {
		return nil
	}
	networks := m.endpoint.readNetState().local
	if networks.contain(at) {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return networks.filter(d.addrs)
}

// localNetworks are the networks to which a machine is attached by cable or Wi-Fi.
type localNetworks []netip.Prefix

func (n localNetworks) contain(ip netip.Addr) bool {
	return slices.ContainsFunc(n, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// reach reports whether the way to ip passes no router.
func (n localNetworks) reach(ip netip.Addr) bool {
	return ip.IsLoopback() || ip.IsLinkLocalUnicast() || n.contain(ip)
}

// has reports whether a is an IP address in one of the networks, other than this machine's own.
func (n localNetworks) has(a Address) bool {
	at, err := netip.ParseAddrPort(a.Name)
	ip := at.Addr().Unmap()
	return err == nil && a.Dial == nil && n.contain(ip) && !slices.ContainsFunc(n, func(p netip.Prefix) bool { return p.Addr() == ip })
}

// filter returns the addresses that are in one of the networks.
func (n localNetworks) filter(addrs []Address) []Address {
	return slices.DeleteFunc(slices.Clone(addrs), func(a Address) bool { return !n.has(a) })
}

// first returns the addresses with those in one of the networks first, and how many these are.
func (n localNetworks) first(addrs []Address) (_ []Address, local int) {
	ahead := n.filter(addrs)
	return append(ahead, slices.DeleteFunc(slices.Clone(addrs), n.has)...), len(ahead)
}

// reachDirectly returns a connection to the peer that does not pass the relay, or nil.
func (m *Mesh) reachDirectly(ctx context.Context, d *dialler, id NodeID) *link {
	m.mu.Lock()
	addrs := slices.DeleteFunc(slices.Clone(d.addrs), func(a Address) bool { return a.Dial != nil })
	relay := m.relay
	m.mu.Unlock()
	l, _ := m.race(ctx, race{addrs: addrs, want: &id})
	if l == nil && d.member && relay != nil && relay.MayPunch(id) {
		l, _ = m.race(ctx, race{addrs: []Address{relayAddress(relay, id)}, want: &id})
	}
	if l != nil && l.route() == Relayed {
		l.dismiss()
		return nil
	}
	return l
}

// idleBytes is the traffic up to which a session counts as idle: keep-alives and the heartbeats of the lock service.
const idleBytes = 16 << 10

// awaitIdle returns when the session has been idle for within.least. It waits for at most within.most, because a
// transfer that takes longer gains the most from the move.
func (s *Session) awaitIdle(ctx context.Context, within span) {
	ctx, cancel := context.WithTimeout(ctx, within.most)
	defer cancel()
	for ctx.Err() == nil {
		before := s.traffic()
		if timers.Sleep(ctx, within.least); s.traffic()-before <= idleBytes {
			return
		}
	}
}

// traffic returns the bytes that the session's connections have sent and received.
func (s *Session) traffic() (n int64) {
	for _, l := range s.links() {
		n += l.wire.received() + l.wire.sent.Load()
	}
	return n
}
