package sshconn

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	maxHandshakes  = 32 // in total
	maxOfOneSource = 8
	newRate        = 5 // connections a second from one source, after a burst
	newBurst       = 20
	maxSources     = 1024
	sourcesLooked  = 8
	minStay        = 100 * time.Millisecond // time before a loopback connection may be evicted by another
)

// handshakeLimiter limits the connections that have not authenticated yet: their total number, and their number and
// rate per source.
//
// When there are too many, the new connection stays and an older one is evicted. The victim is from the source with the
// most connections, and has made the least progress in its handshake; ties go to the oldest. So a flood from one
// address evicts only itself. A flood of silent or slow connections, however large, never evicts a real peer, which
// gets further within one round trip. Refusing new connections instead would let an attacker occupy all slots. Dropping
// one at random (OpenSSH's MaxStartups) would lose peers in proportion to the flood.
//
// Loopback, which all daemons of a machine share, is subject only to the total limit. A new loopback connection waits
// briefly rather than evict one that has just arrived. So each has time for its handshake, and
// even with 300 ahead of it, is admitted within a second.
type handshakeLimiter struct {
	total        int  // the most connections; 0: maxHandshakes
	onlyTotal    bool // no source has a limit of its own
	ofOne        int  // the most connections of one source; 0: maxOfOneSource
	failuresOnly bool // the rate counts only the connections that are reported to failed

	mu      sync.Mutex
	inside  []*pendingConn // in order of arrival
	sources map[netip.Prefix]*rate.Limiter
}

// pendingConn is a connection in its handshake.
type pendingConn struct {
	wire      *activityConn
	source    netip.Prefix
	uncounted bool // passed to Mesh.Accept, so exempt from the limits
	stray     bool // it names another node, which was not found
	device    bool // it is a plain SSH client: see devices.go
	came      time.Time
	evict     context.CancelFunc // closes the connection
}

// progress roughly measures how far the handshake has got: 0 for silence, 1 for a version line, more for the key
// exchange.
func (g *pendingConn) progress() int64 { return (g.wire.received() + 255) / 256 }

// loopback is the source of all connections from this machine.
var loopback = netip.MustParsePrefix("127.0.0.0/8")

// sourceOf returns the prefix that counts as one source: an IPv4 address, or the /64 of an IPv6 address, because a host
// can use any address in its /64. All link-local hosts share one /64, so there the whole address counts.
func sourceOf(addr net.Addr) netip.Prefix {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok {
		return netip.Prefix{}
	}
	ip := tcp.AddrPort().Addr().Unmap().WithZone("")
	if ip.IsLoopback() {
		return loopback
	}
	bits := ip.BitLen()
	if ip.Is6() && !ip.IsLinkLocalUnicast() {
		bits = 64
	}
	p, _ := ip.Prefix(bits) // fails only for an invalid address
	return p
}

// admission is the decision about a new connection.
type admission struct {
	refused bool          // its source exceeded the rate limit
	wait    time.Duration // if positive, it is not admitted yet, and should retry after this long
	crowded bool          // another connection was evicted for it
}

// enter admits g, and evicts another connection if there are too many.
func (d *handshakeLimiter) enter(g *pendingConn, now time.Time) (a admission) {
	d.mu.Lock()
	defer d.mu.Unlock()
	limited := g.source != loopback && !d.onlyTotal
	if limited && !d.allows(g.source, now) {
		return admission{refused: true}
	}
	g.came = now
	d.inside = append(d.inside, g)
	ofOne := limited && d.count(g.source) > cmp.Or(d.ofOne, maxOfOneSource)
	if !ofOne && len(d.inside) <= cmp.Or(d.total, maxHandshakes) {
		return admission{}
	}
	out := d.victim(ofOne, now)
	if stayed := now.Sub(out.came); g.source == loopback && out.source == loopback && stayed < minStay {
		d.remove(g)
		return admission{wait: minStay - stayed}
	}
	out.evict()
	d.remove(out)
	return admission{crowded: true}
}

func (d *handshakeLimiter) allows(source netip.Prefix, now time.Time) bool {
	if d.failuresOnly {
		return d.limiter(source).TokensAt(now) >= 1
	}
	return d.limiter(source).AllowN(now, 1)
}

// failed counts a connection that has not logged in against the rate of its source.
func (d *handshakeLimiter) failed(g *pendingConn, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.limiter(g.source).ReserveN(now, 1)
}

// leave records that g has finished its handshake. It returns false if g was evicted.
func (d *handshakeLimiter) leave(g *pendingConn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return g.uncounted || d.remove(g)
}

func (d *handshakeLimiter) remove(g *pendingConn) bool {
	n := len(d.inside)
	d.inside = slices.DeleteFunc(d.inside, func(o *pendingConn) bool { return o == g })
	return len(d.inside) < n
}

func (d *handshakeLimiter) count(source netip.Prefix) int {
	n := 0
	for _, g := range d.inside {
		if g.source == source {
			n++
		}
	}
	return n
}

// victim chooses the connection to evict, never the newest. It chooses within the newest one's source if ofItsSource is
// set, and otherwise within the largest source. It prefers one that has had time for its handshake and made the least
// progress, and otherwise takes the oldest.
func (d *handshakeLimiter) victim(ofItsSource bool, now time.Time) *pendingConn {
	last := d.inside[len(d.inside)-1]
	counts, most := make(map[netip.Prefix]int), 0
	for _, g := range d.inside {
		counts[g.source]++
		most = max(most, counts[g.source])
	}
	candidates := slices.DeleteFunc(slices.Clone(d.inside[:len(d.inside)-1]), func(g *pendingConn) bool {
		if ofItsSource {
			return g.source != last.source
		}
		return counts[g.source] < most
	})
	out := candidates[0]
	for _, g := range candidates[1:] {
		if now.Sub(g.came) >= minStay && g.progress() < out.progress() {
			out = g
		}
	}
	return out
}

// limiter returns the token bucket of a source. If there are too many sources, it forgets the fullest of a few random
// buckets. That is safe: the buckets guard against many connections from few sources, and the total is limited anyway.
func (d *handshakeLimiter) limiter(source netip.Prefix) *rate.Limiter {
	if l := d.sources[source]; l != nil {
		return l
	}
	if d.sources == nil {
		d.sources = make(map[netip.Prefix]*rate.Limiter)
	}
	if len(d.sources) >= maxSources {
		var fullest netip.Prefix
		most, looked := -1.0, 0
		for s, l := range d.sources { // map order is random
			if tokens := l.Tokens(); tokens > most {
				fullest, most = s, tokens
			}
			if looked++; looked == sourcesLooked {
				break
			}
		}
		delete(d.sources, fullest)
	}
	l := rate.NewLimiter(newRate, newBurst)
	d.sources[source] = l
	return l
}

// A ConnLimiter limits the unauthenticated connections of another server, only by their total number. When there are
// too many, it closes the oldest one of the source that has the most, so a flood displaces only itself.
type ConnLimiter struct{ d handshakeLimiter }

// NewConnLimiter returns a limiter for the given number of connections.
func NewConnLimiter(total int) *ConnLimiter {
	return &ConnLimiter{handshakeLimiter{total: total, onlyTotal: true}}
}

// Enter counts a new connection. An IPv4 address is one source, and so is the /64 of an IPv6 address.
func (l *ConnLimiter) Enter(conn net.Conn, from netip.Addr) {
	source, _ := from.Prefix(min(from.BitLen(), 64)) // fails only for a wrong length
	l.d.enter(&pendingConn{wire: &activityConn{Conn: conn}, source: source, evict: func() { conn.Close() }}, time.Now())
}

// Leave stops counting a connection, unless it is gone already.
func (l *ConnLimiter) Leave(conn net.Conn) {
	l.d.mu.Lock()
	defer l.d.mu.Unlock()
	l.d.inside = slices.DeleteFunc(l.d.inside, func(g *pendingConn) bool { return g.wire.Conn == conn })
}

// Len returns the number of connections.
func (l *ConnLimiter) Len() int {
	l.d.mu.Lock()
	defer l.d.mu.Unlock()
	return len(l.d.inside)
}
