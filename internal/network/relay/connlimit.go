package relay

import (
	"net"
	"net/netip"
	"slices"
	"sync"
)

// maxStrangers limits the connections that have shown neither the secret nor a ticket yet.
const maxStrangers = 256

// connLimiter holds the connections of strangers. When there are too many, it closes the oldest one of the source that
// has the most. So a flood from a few addresses displaces only itself. The zero value is ready to use.
type connLimiter struct {
	mu     sync.Mutex
	inside []unauthenticated // in order of arrival
	counts map[netip.Prefix]int
}

type unauthenticated struct {
	conn   net.Conn
	source netip.Prefix
}

// sourceOf returns what counts as one source: an IPv4 address, or the /64 of an IPv6 address.
func sourceOf(ip netip.Addr) netip.Prefix {
	p, _ := ip.Prefix(min(ip.BitLen(), 64)) // fails only for a wrong length
	return p
}

func (g *connLimiter) enter(conn net.Conn, from netip.Addr) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.counts == nil {
		g.counts = make(map[netip.Prefix]int)
	}
	g.inside = append(g.inside, unauthenticated{conn, sourceOf(from)})
	g.counts[sourceOf(from)]++
	if len(g.inside) <= maxStrangers {
		return
	}
	out := 0
	for i, s := range g.inside {
		if g.counts[s.source] > g.counts[g.inside[out].source] {
			out = i
		}
	}
	g.inside[out].conn.Close()
	g.remove(out)
}

// leave removes a connection, unless it is gone already.
func (g *connLimiter) leave(conn net.Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if i := slices.IndexFunc(g.inside, func(s unauthenticated) bool { return s.conn == conn }); i >= 0 {
		g.remove(i)
	}
}

func (g *connLimiter) remove(i int) {
	source := g.inside[i].source
	if g.counts[source]--; g.counts[source] == 0 {
		delete(g.counts, source)
	}
	g.inside = slices.Delete(g.inside, i, i+1)
}

func (g *connLimiter) size() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.inside)
}
