package discover

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/mdns/v2"
)

// A lan is a network in memory, on which each search is answered with all that is announced.
type lan struct {
	mu       sync.Mutex
	open     []*lanSockets
	searches []time.Time
}

type lanSockets struct {
	*lan
	addr      netip.Addr
	announced []mdns.ServiceInstance
	hear      func(mdns.ServiceEvent)
}

func (s *lanSockets) Register(i mdns.ServiceInstance) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.announced = append(s.announced, i)
	return nil
}

func (s *lanSockets) Unregister(instance, _ string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.announced = slices.DeleteFunc(s.announced, func(i mdns.ServiceInstance) bool { return i.Instance == instance })
}

func (s *lanSockets) OnServiceDiscovered(f func(mdns.ServiceEvent)) { s.hear = f }

func (s *lanSockets) Browse(context.Context, string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.searches = append(s.searches, time.Now())
	for _, other := range s.open {
		for _, i := range other.announced {
			s.hear(mdns.ServiceEvent{Addr: other.addr, Instance: i})
		}
	}
	return nil
}

func (s *lanSockets) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = slices.DeleteFunc(s.open, func(other *lanSockets) bool { return other == s })
	return nil
}

// state returns the number of responders, of the tags that they announce, and the pauses between all searches.
func (l *lan) state() (responders, tags int, pauses []int) {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.open {
		tags += len(s.announced)
	}
	for i := 1; i < len(l.searches); i++ {
		pauses = append(pauses, int(l.searches[i].Sub(l.searches[i-1]).Seconds()))
	}
	return len(l.open), tags, pauses
}

// A host has 30 folders, which it shares with one other machine.
type host struct {
	connected atomic.Bool
	found     atomic.Int32 // how often a folder was given an address
}

// start runs the host at 192.168.1.own. The other machine has the number other.
func (l *lan) start(t *testing.T, own, other byte) *host {
	addr := netip.AddrFrom4([4]byte{192, 168, 1, own})
	h, s := new(host), new(Searcher)
	s.network.find = func(netip.Addr) interfaces {
		return interfaces{links: []link{{prefixes: []netip.Prefix{netip.PrefixFrom(addr, 24)}}}}
	}
	s.network.open = func(interfaces, string) (sockets, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.open = append(l.open, &lanSockets{lan: l, addr: addr})
		return l.open[len(l.open)-1], nil
	}
	for i := range byte(30) {
		peer := Key{other, i * other}
		go s.Run(t.Context(), Config{
			Own: Key{own, i * own}, Log: slog.New(slog.DiscardHandler),
			At:       func() []netip.AddrPort { return []netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:7373")} },
			Contacts: func() []Contact { return []Contact{{Key: peer, Machine: "other", Answers: h.connected.Load()}} },
			Found:    func(found map[Key][]string) { h.found.Add(int32(len(found[peer]))) },
			Wanted: func() []Key {
				if h.connected.Load() {
					return nil
				}
				return []Key{peer}
			},
		})
	}
	return h
}

func TestHostSearchesAsOneMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lan
		h := l.start(t, 1, 2)
		time.Sleep(4*time.Minute + 30*time.Second)
		responders, tags, pauses := l.state()
		if want := []int{8, 16, 32, 64, 64, 64}; responders != 1 || tags != maxSearchers || !slices.Equal(pauses, want) {
			t.Errorf("got %d responders with %d tags, and pauses of %v s; want 1, %d and %v", responders, tags, pauses, maxSearchers, want)
		}
		h.connected.Store(true)
		time.Sleep(2 * lookInterval)
		if responders, _, _ := l.state(); responders != 0 {
			t.Errorf("got %d responders while the other machine answers, want none", responders)
		}
		h.connected.Store(false)
		time.Sleep(5 * lookInterval)
		if _, _, pauses := l.state(); len(pauses) != 8 || pauses[7] != 8 {
			t.Errorf("got pauses of %v s, want two more searches, 8 s apart, when the machine is lost again", pauses)
		}
	})
}

// A machine that returns does not wait for the other one's long pause.
func TestReturningHostFindsTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lan
		waiting := l.start(t, 1, 2)
		time.Sleep(time.Hour + 10*time.Second)
		returning := l.start(t, 2, 1)
		if time.Sleep(3 * lookInterval); returning.found.Load() == 0 {
			t.Error("the returning machine has not found the other")
		}
		if time.Sleep(lastPause); waiting.found.Load() == 0 {
			t.Error("the waiting machine has not found the other")
		}
	})
}
