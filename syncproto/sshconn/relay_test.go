package sshconn

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// fakeRelay puts every call through to one node's port.
type fakeRelay struct {
	to      *node
	punches atomic.Bool
	calls   atomic.Int32
}

type fakeRouted struct {
	net.Conn
	route Route
}

func (c fakeRouted) Route() Route { return c.route }

func (r *fakeRelay) Name() string         { return RelayPrefix + "example.net:1" }
func (r *fakeRelay) MayPunch(NodeID) bool { return r.punches.Load() }
func (r *fakeRelay) NetworkChanged()      {}

func (r *fakeRelay) Call(ctx context.Context, _ NodeID) (RoutedConn, error) {
	r.calls.Add(1)
	route := Relayed
	if r.punches.Load() {
		route = Punched
	}
	conn, err := dialTCP(ctx, r.to.addr(), maxWait)
	return fakeRouted{conn, route}, err
}

// calling returns a relay, and a node that has a session through it with the relay's node.
func calling(t *testing.T, punches bool, options ...option) (*fakeRelay, *node, *Session) {
	r := &fakeRelay{to: listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t)}
	r.punches.Store(punches)
	n := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll, options...).run(t)
	n.mesh.SetRelay(r)
	n.mesh.SetMembers([]Target{{ID: r.to.identity.id}})
	return r, n, n.next(t)
}

func TestRelayedSessionBecomesDirect(t *testing.T) {
	soon := func(n *node) {
		n.timing.direct, n.timing.idle = span{time.Millisecond, 10 * time.Millisecond}, span{time.Millisecond, time.Second}
	}
	for want, open := range map[Route]func(*fakeRelay, *node){
		Direct: func(r *fakeRelay, n *node) {
			n.mesh.SetMembers([]Target{{ID: r.to.identity.id, Addresses: []string{r.to.addr()}}})
		},
		Punched: func(r *fakeRelay, _ *node) { r.punches.Store(true) },
	} {
		t.Run(string(want), func(t *testing.T) {
			r, n, first := calling(t, false, soon)
			if first.Route() != Relayed {
				t.Fatalf("got route %s, want the relay", first.Route())
			}
			open(r, n)
			if err := wantEnd(t, first); !endedFor(err, errMoving) {
				t.Errorf("the relayed session ended with %v", err)
			}
			if got := n.next(t).Route(); got != want {
				t.Errorf("got route %s, want %s", got, want)
			}
		})
	}
}

func TestDistantPeerGetsExtraConnectionsThroughTheRelay(t *testing.T) {
	r, n, s := calling(t, false, func(n *node) { n.timing.distantRTT = 0 })
	if got := r.calls.Load(); got != 1+wideBlocks {
		t.Errorf("got %d calls, want %d", got, 1+wideBlocks)
	}
	n.mesh.SetRelay(nil)
	if err := wantEnd(t, s); !errors.Is(err, errRelayChanged) {
		t.Errorf("without the relay, the session ended with %v", err)
	}
}

// The circumstances are those of the first row of TestCrashed.
func TestSessionThatNeededARelayProvesNoCrash(t *testing.T) {
	for _, punches := range []bool{false, true} {
		r, _, s := calling(t, punches)
		r.to.next(t).control.close()
		if s.Crashed(t.Context(), []string{"127.0.0.1:0"}) {
			t.Errorf("the end of a session with route %s counts as a crash", s.Route())
		}
	}
}

func TestSilentAddressDoesNotHoldUpTheNext(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	peer := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t)
	n := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll, func(n *node) { n.timing.handshake = time.Hour }).run(t)
	n.mesh.SetMembers([]Target{{ID: peer.identity.id, Addresses: []string{silent.Addr().String(), peer.addr()}}})
	n.next(t)
}

func TestMemberWithARelayIsExplained(t *testing.T) {
	n := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t)
	n.mesh.SetMembers([]Target{{ID: NodeID{1}, Addresses: []string{RelayPrefix + "example.net:1"}}})
	eventually(t, "the advice", func() bool {
		p := n.mesh.Peers()[0]
		return len(p.Addresses) == 0 && p.Err != nil && strings.Contains(p.Err.Error(), "the peer uses the relay example.net:1")
	})
}

func TestCallersAreCountedByTheirKeys(t *testing.T) {
	n := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll, func(n *node) { n.timing.handshake = time.Hour }).run(t)
	eventually(t, "the mesh", func() bool { n.mesh.mu.Lock(); defer n.mesh.mu.Unlock(); return n.mesh.ctx != nil })
	for i := range 2*maxOfOneSource + 1 {
		conn, _ := net.Pipe()
		n.mesh.AcceptCall(fakeRouted{conn, Relayed}, NodeID{5: byte(min(i, 1))})
	}
	n.handshakes.mu.Lock()
	defer n.handshakes.mu.Unlock()
	if got := len(n.handshakes.inside); got != 1+maxOfOneSource {
		t.Errorf("got %d handshakes, want one of the first caller and %d of the second", got, maxOfOneSource)
	}
}
