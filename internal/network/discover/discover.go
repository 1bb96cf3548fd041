// Package discover finds members on the local network by multicast DNS (RFC 6762 and 6763), and announces this node.
// The nodes of a process do that together, through a Searcher.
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
	"sync"
	"time"

	"github.com/pion/mdns/v2"

	"resonate/pkg/timers"
)

// lookInterval is how often a node is asked whom it misses.
const lookInterval = 4 * time.Second

// A Key is a node's public Ed25519 key.
type Key [32]byte

// Config describes this node and the members to look for. All fields but Contacts are required. Run calls the
// functions on its own goroutine.
type Config struct {
	Own    Key
	At     func() []netip.AddrPort // where this node listens; loopback addresses are not announced
	Wanted func() []Key            // the members to look for; if none, no query is sent
	Found  func(map[Key][]string)  // called regularly, with the HOST:PORT of recently heard members
	Log    *slog.Logger

	// Contacts, if set, returns the members on other machines. The node then announces itself and causes searches only
	// while one of those machines answers no node of the Searcher: see turns.
	Contacts func() []Contact
}

// Run is Searcher.Run for a process with one node.
func Run(ctx context.Context, c Config) error { return new(Searcher).Run(ctx, c) }

// A Searcher announces and searches for all nodes of a process. They share its sockets and its queries, and each gets
// all answers. The zero value is ready, and is safe for concurrent use.
type Searcher struct {
	turns   rotation
	network network

	mu    sync.Mutex // taken by the library's goroutines, so it is not held while sockets are closed
	nodes map[*seeker]bool
}

// A seeker is what one node looks for, and has found.
type seeker struct {
	wanted []Key
	seen   addressCache
	heard  chan struct{} // has a token if seen has a new address
}

// Run announces a node and searches for its members until ctx is done, which is no error. If there is no suitable
// network, it waits for one.
func (s *Searcher) Run(ctx context.Context, c Config) error {
	n := s.add()
	defer s.remove(n, c.Own)
	if c.Contacts != nil && timers.Sleep(ctx, timers.UntilTick(lookInterval)) != nil { // its first dials are still under way
		return nil
	}
	for missed := false; ; {
		now, active := time.Now(), true
		if c.Contacts != nil {
			contacts := c.Contacts()
			active = s.turns.due(c.Own, contacts, now) && missed // so its addresses have been tried
			missed = slices.ContainsFunc(contacts, func(c Contact) bool { return !c.Answers })
		}
		wanted := c.Wanted()
		if s.want(n, wanted) {
			s.network.resetBackoff()
		}
		if active {
			s.network.attend(presence{c.Own, c.At(), len(wanted) > 0, c.Log}, s.hear, now)
		} else {
			s.network.leave(c.Own)
		}
		for next, due := time.After(timers.UntilTick(lookInterval)), false; !due; {
			c.Found(s.found(n, time.Now()))
			select {
			case <-n.heard:
			case <-next:
				due = true
			case <-ctx.Done():
				return nil
			}
		}
	}
}

func (s *Searcher) add() *seeker {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.nodes == nil {
		s.nodes = make(map[*seeker]bool)
	}
	n := &seeker{seen: make(addressCache), heard: make(chan struct{}, 1)}
	s.nodes[n] = true
	return n
}

func (s *Searcher) remove(n *seeker, own Key) {
	s.turns.due(own, nil, time.Now())
	s.network.leave(own)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.nodes, n)
}

// want replaces the members that a node looks for, and reports whether one of them is new.
func (s *Searcher) want(n *seeker, wanted []Key) (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	more = slices.ContainsFunc(wanted, func(k Key) bool { return !slices.Contains(n.wanted, k) })
	n.wanted = wanted
	return more
}

// found returns the addresses at which a node's members were heard lately.
func (s *Searcher) found(n *seeker, now time.Time) map[Key][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	n.seen.expire(now)
	return n.seen.addresses()
}

// hear records an answer if it has a wanted member's tag, and an address near the place where it was heard.
func (s *Searcher) hear(e mdns.ServiceEvent, where interfaces, now time.Time) {
	at := netip.AddrPortFrom(e.Addr.Unmap(), e.Instance.Port)
	if e.Instance.Service != service || at.Port() == 0 || !where.near(at.Addr()) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for n := range s.nodes {
		i := slices.IndexFunc(n.wanted, func(k Key) bool { return k.made(e.Instance.Instance) })
		if i >= 0 && n.seen.note(n.wanted[i], at, now) {
			select {
			case n.heard <- struct{}{}:
			default:
			}
		}
	}
}
