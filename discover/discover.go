// Package discover finds members on the local network by multicast DNS (RFC 6762 and 6763), and announces this node.
//
// A node announces a service of type _resonate._tcp with its address, its port and a random name, the tag. It reveals
// no name of a machine, user, folder or node. A tag is a nonce and its HMAC, keyed with the node's public key. So only
// those who know a member's key recognize its tag. The tag changes every hour, at each start, and with the machine's
// addresses.
//
// A tag proves nothing, because anyone can replay it with another address. So the results are only addresses to try: a
// few for each member, all on this machine's networks, and dropped unless they are heard again. The dialler checks the
// peer's key.
package discover

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/pion/mdns/v2"
)

const (
	service  = "_resonate._tcp"
	interval = 10 * time.Second // between two searches
	window   = 3 * time.Second  // the length of a search, and so how long the library caches its answers
	tagAge   = time.Hour
	maxQueue = 64 // queued answers; further ones are dropped, and come again
)

// A Key is a node's public Ed25519 key.
type Key [32]byte

// Config describes this node and the members to look for. All fields but Log are required. Run calls the functions on
// its own goroutine.
type Config struct {
	Own    Key
	At     func() []netip.AddrPort // where this node listens; loopback addresses are not announced
	Wanted func() []Key            // the members to look for; if none, no query is sent
	Found  func(map[Key][]string)  // called after each search, with the HOST:PORT of recently heard members
	Log    *slog.Logger
}

// Run announces and searches until ctx is done, which is no error. If there is no suitable network, it waits for one.
func Run(ctx context.Context, c Config) error {
	s := searcher{Config: c, seen: make(sightings)}
	defer s.close()
	for {
		s.renew(time.Now())
		if wanted := c.Wanted(); s.conn != nil && len(wanted) > 0 {
			s.search(ctx, wanted)
		}
		s.seen.expire(time.Now())
		c.Found(s.seen.addresses())
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return nil
		}
	}
}

// A searcher is the state of Run.
type searcher struct {
	Config
	conn     *mdns.Conn // nil: not on any network
	where    place
	tagUntil time.Time
	seen     sightings
	problem  string // as logged last
}

// renew restarts with a new tag if the network has changed, or the tag is too old.
func (s *searcher) renew(now time.Time) {
	where := findPlace(s.At())
	if s.conn != nil && where.equal(s.where) && now.Before(s.tagUntil) {
		return
	}
	s.close()
	s.where, s.tagUntil = where, now.Add(tagAge)
	if len(where.links) == 0 {
		return
	}
	var err error
	if s.conn, err = where.open(newTag(s.Own)); err == nil {
		s.problem = ""
		return
	}
	if err.Error() != s.problem {
		s.problem = err.Error()
		s.Log.Warn("cannot search the local network for members; retrying", "cause", err)
	}
}

func (s *searcher) close() {
	if s.conn == nil {
		return
	}
	if err := s.conn.Close(); err != nil {
		s.Log.Debug("stop searching the local network", "err", err)
	}
	s.conn = nil
}

// search sends a query, and records the wanted members that answer within the window.
func (s *searcher) search(ctx context.Context, wanted []Key) {
	ctx, cancel := context.WithTimeout(ctx, window)
	defer cancel()
	answers := make(chan mdns.ServiceEvent, maxQueue)
	s.conn.OnServiceDiscovered(func(e mdns.ServiceEvent) {
		select {
		case answers <- e:
		default:
		}
	})
	if err := s.conn.Browse(ctx, service); err != nil {
		s.Log.Debug("search the local network", "err", err)
		return
	}
	for {
		select {
		case e := <-answers:
			s.hear(e, wanted, time.Now())
		case <-ctx.Done():
			return
		}
	}
}

// hear records an answer if it has a wanted member's tag and a local address.
func (s *searcher) hear(e mdns.ServiceEvent, wanted []Key, now time.Time) {
	at := netip.AddrPortFrom(e.Addr.Unmap(), e.Instance.Port)
	if e.Instance.Service != service || at.Port() == 0 || !s.where.near(at.Addr()) {
		return
	}
	i := slices.IndexFunc(wanted, func(k Key) bool { return k.made(e.Instance.Instance) })
	if i >= 0 && s.seen.note(wanted[i], at, now) {
		s.Log.Debug("found a possible member on the local network", "addr", at.String())
		s.Found(s.seen.addresses())
	}
}
