package portmap

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A fakeNetwork is the place where the machine is, with a router that speaks one protocol.
type fakeNetwork struct {
	dir string

	mu     sync.Mutex
	router string
	outer  netip.Addr
	taken  uint16 // by another machine
	err    error
	open   map[string]uint16 // by router

	announced []string // what Read returned when moved was last called
}

func newNetwork(t *testing.T) *fakeNetwork {
	outer := netip.MustParseAddr("203.0.113.7")
	return &fakeNetwork{dir: t.TempDir(), router: "home", outer: outer, open: map[string]uint16{}}
}

// start runs a portMapper that is allowed at home, until stop is called.
func (n *fakeNetwork) start(t *testing.T, o Options) (stop func()) {
	o.Dir, o.Router, o.Port, o.Log = n.dir, "home", 7373, slog.New(slog.DiscardHandler)
	find := func(context.Context) (router, error) {
		n.mu.Lock()
		defer n.mu.Unlock()
		return router{id: n.router}, nil
	}
	silent := func(context.Context, router, mapping) (netip.AddrPort, error) { return netip.AddrPort{}, errNoAnswer }
	open := func(_ context.Context, r router, m mapping) (netip.AddrPort, error) {
		n.mu.Lock()
		defer n.mu.Unlock()
		if m.Outer == n.taken {
			m.Outer++
		}
		if n.err == nil {
			n.open[r.id] = m.Outer
		}
		return netip.AddrPortFrom(n.outer, m.Outer), n.err
	}
	remove := func(_ context.Context, r router, _ mapping) error {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.open, r.id)
		return nil
	}
	k := &portMapper{Options: o, find: find, protocols: []protocol{{"silent", silent, nil}, {"fake", open, remove}}}
	k.moved = func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.announced = Read(n.dir).Addresses
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { k.run(ctx, func() {}) })
	synctest.Wait()
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// change makes a change, and waits for the next check.
func (n *fakeNetwork) change(do func()) {
	n.mu.Lock()
	do()
	n.mu.Unlock()
	time.Sleep(2 * checkInterval)
	synctest.Wait()
}

func (n *fakeNetwork) want(t *testing.T, ports int, cause string, addresses ...string) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	got := Read(n.dir)
	wrongError := !strings.Contains(got.Error, cause) || cause == "" && got.Error != ""
	if len(n.open) != ports || !slices.Equal(got.Addresses, addresses) || wrongError {
		t.Errorf("got %+v with the ports %v, want %q, %q and %d ports", got, n.open, addresses, cause, ports)
	}
	if !slices.Equal(n.announced, addresses) {
		t.Errorf("the folders were told of %q, want %q", n.announced, addresses)
	}
}

var auto = Options{Setting: Setting{Auto: true}}

func TestFollowsTheRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.taken = 7373
		stop := n.start(t, auto)
		n.want(t, 1, "", "203.0.113.7:7374")
		n.change(func() { clear(n.open); n.taken, n.err = 0, refusal(2) })
		n.want(t, 0, "fake error 2", "203.0.113.7:7374")
		n.change(func() { n.err, n.outer = nil, netip.MustParseAddr("203.0.113.8") })
		n.want(t, 1, "", "203.0.113.8:7374")
		stop()
		n.want(t, 0, "", "203.0.113.8:7374")

		stop = n.start(t, Options{Setting: Setting{Auto: true, Name: "home.example.net"}}) // it keeps the outer port
		n.want(t, 1, "", "home.example.net:7374", "203.0.113.8:7374")
		stop()
		n.start(t, Options{})
		n.want(t, 0, "")
	})
}

func TestAsksNoOtherRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.start(t, auto)
		n.change(func() { clear(n.open); n.router = "hotel" })
		n.want(t, 0, Command)
		n.change(func() { n.router = "home" })
		n.want(t, 1, "", "203.0.113.7:7373")
	})
}

func TestAnnouncesOnlyPublicAddresses(t *testing.T) {
	const useless = "10.0.0.2 100.64.0.2 127.0.0.1 0.0.0.0 169.254.1.1 224.0.0.1 255.255.255.255 2001:db8::1"
	for _, outer := range strings.Fields(useless) {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork(t)
			n.start(t, auto)
			n.change(func() { n.outer = netip.MustParseAddr(outer) })
			n.want(t, 0, onlyRelay)
		})
	}
}

// Another program may have that port at the address that the router reaches.
func TestOpensNoPortThatLeadsElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.start(t, Options{Setting: auto.Setting, Listen: netip.MustParseAddr("127.0.0.1")})
		n.want(t, 0, "listens only on 127.0.0.1")
	})
}

func FuzzAnswers(f *testing.F) {
	request := pcpRequest(netip.MustParseAddr("192.168.1.20"), mapping{Nonce: "twelve bytes"}, leaseTime)
	answer := slices.Clone(request)
	answer[1] |= 0x80
	f.Add(answer)
	f.Add(answer[:pcpSize-1])
	f.Add(slices.Concat(answer[:24], []byte("other nonce!"), answer[36:]))
	f.Add([]byte("HTTP/1.1 200 OK\r\nLOCATION: http://192.168.1.1:5000/root.xml\r\n\r\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		locationIn(b)
		if _, err := pcpAnswer(request, b); err != errNoAnswer && string(b[24:36]) != "twelve bytes" {
			t.Errorf("got %v, want the answer to another request ignored", err)
		}
	})
}
