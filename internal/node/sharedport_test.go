package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
	"resonate/internal/network/offers"
	"resonate/internal/test/level"
	"resonate/syncproto/sshconn"
)

// A testHost is a user whose folders share a Port.
type testHost struct {
	t    *testing.T
	home string
	*Port
}

func newHost(t *testing.T, home string, o PortOptions) *testHost {
	t.Helper()
	o.StateHome, o.Listen = filepath.Join(home, "state"), loopbackHost
	p, err := OpenPort(o)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { p.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return &testHost{t, home, p}
}

// hosted makes a node one of the host's.
func (h *testHost) hosted(m *testNode) {
	m.home = h.home
	m.tune = append(m.tune, func(o *Options) { o.Shared, o.Listen, o.AnyPort = h.Port, "", true })
}

// serveControl serves the control socket, through which other ports reach a node.
func (m *testNode) serveControl() {
	m.t.Helper()
	ln, err := control.Listen(m.replica.SocketPath())
	if err != nil {
		m.t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		control.Serve(m.t.Context(), ln, control.Services{Daemon: m.replica, Cluster: m.Node, Devices: Devices{m.Node}, Store: m.Store()}, slog.New(slog.DiscardHandler))
	})
	m.t.Cleanup(func() {
		m.end()
		serving.Wait()
	})
	eventually(m.t, "the socket is published", func() string { return unless(neighbourSocket(m.replica.State()) != "", "not yet") })
}

func unless(ok bool, problem string) string {
	if ok {
		return ""
	}
	return problem
}

func (m *testNode) joinsAt(addr string, inviter *testNode) {
	m.t.Helper()
	if _, err := m.Join(m.t.Context(), addr, inviter.invite(), yes); err != nil {
		m.t.Fatal(err)
	}
}

// answerAt returns the key of whoever answers a caller that names to, and is not trusted by anybody.
func answerAt(t *testing.T, at sshconn.Address, to sshconn.Tag) (got members.Key, err error) {
	t.Helper()
	id, err := sshconn.LoadOrCreateIdentity(filepath.Join(t.TempDir(), "key"))
	if err != nil {
		t.Fatal(err)
	}
	at.To = to
	_, err = sshconn.DialList(t.Context(), at, id, func(key sshconn.PublicKey) error {
		got = keyOf(key)
		return nil
	})
	return got, err
}

func TestAnyPortLeadsToEachFolder(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	h := newHost(t, t.TempDir(), PortOptions{})
	inHost := newMachine(t, "hosted", map[string]string{"f": "hosted"}, h.hosted)
	alone := newMachine(t, "alone", map[string]string{"f": "alone"}, func(m *testNode) { m.home = h.home })
	inHost.serveControl()
	alone.serveControl()
	for _, row := range []struct {
		inviter *testNode
		at      net.Addr
		route   sshconn.Route
	}{{inHost, h.Addr(), sshconn.Direct}, {alone, h.Addr(), sshconn.Forwarded}, {inHost, alone.Addr(), sshconn.Forwarded}} {
		guest := newMachine(t, "guest", nil)
		guest.joinsAt(row.at.String(), row.inviter)
		eventually(t, "a session on the route "+string(row.route), func() string {
			p := guest.mesh.Load().Peers()[0]
			return unless(p.Session != nil && p.Session.Route() == row.route, fmt.Sprint(p))
		})
		eventually(t, "the file", func() string {
			text, _ := os.ReadFile(filepath.Join(guest.dir, "f"))
			return unless(string(text) == row.inviter.name, string(text))
		})
	}
}

func TestHostedFolderHasNoPortOfItsOwn(t *testing.T) {
	t.Parallel()
	h := newHost(t, t.TempDir(), PortOptions{})
	m := newMachine(t, "new", nil, h.hosted)
	made, err := m.Invite(t.Context(), time.Hour)
	if err != nil || !slices.Equal(made.Addresses, []string{h.Addr().String()}) || made.OwnPort != 0 || portOf(m.endpoint) != 0 {
		t.Fatalf("got %+v, %v, want only the shared port", made, err)
	}
	guest := newMachine(t, "guest", nil)
	guest.joinsAt(h.Addr().String(), m)
	settled(t, m, guest)
}

func TestFolderKeepsItsPortInTheHost(t *testing.T) {
	t.Parallel()
	wanted, home := freePort(t), t.TempDir()
	alone := func(m *testNode) {
		m.home, m.tune = home, []func(*Options){func(o *Options) { o.Port, o.AnyPort = wanted, true }}
	}
	first, second := newMachine(t, "first", nil, alone), newMachine(t, "second", nil, alone)
	had := map[*testNode]string{first: first.address(), second: second.address()}
	first.invite()
	first.end()
	second.end()

	p, err := OpenPort(PortOptions{StateHome: filepath.Join(home, "state"), Listen: loopbackHost, Port: wanted, AnyPort: true})
	if err != nil || slices.Contains([]string{had[first], had[second]}, p.Addr().String()) {
		t.Fatalf("got %v, %v, want a port that no stopped folder keeps", p, err)
	}
	if err := errors.Join(p.Close(), os.Remove(statefile.Reach.Path(p.dir))); err != nil {
		t.Fatal(err)
	}

	h := newHost(t, home, PortOptions{Port: wanted, AnyPort: true, Folders: []string{first.dir, second.dir}})
	if h.Addr().String() != had[first] {
		t.Fatalf("got %s, want the port of its own folder, %s", h.Addr(), had[first])
	}
	for m, addr := range had {
		h.hosted(m)
		m.start()
		eventually(t, "a caller that names no node reaches "+m.name, func() string {
			got, err := answerAt(t, sshconn.TCP(addr), sshconn.Tag{})
			return unless(got == m.replica.Members().Key(), fmt.Sprint(err))
		})
	}
}

func TestListenIsRespectedOnEveryPort(t *testing.T) {
	t.Parallel()
	h := newHost(t, t.TempDir(), PortOptions{})
	for name, where := range map[string]func(*testNode){"hosted": h.hosted, "alone": func(m *testNode) { m.home = h.home }} {
		m := newMachine(t, name, nil, where)
		m.serveControl()
		for at, want := range map[string]bool{loopbackHost: true, "::1": false, "192.0.2.1": false} {
			to := h.route(t.Context(), sshconn.Caller{To: m.tag(), Local: netip.AddrPortFrom(netip.MustParseAddr(at), 1)})
			if to.Conn != nil {
				to.Conn.Close()
			}
			if found := to != (sshconn.Destination{}); found != want {
				t.Errorf("%s, on a connection to %s: got %v, want %v", name, at, found, want)
			}
		}
	}
}

// offer stores an offer of a folder to a peer of carrier, and returns its code.
func offer(t *testing.T, folder, carrier *testNode, peer string) members.Code {
	t.Helper()
	o := offers.Offer{State: offers.Queued, Node: folder.replica.Node().String(), Carrier: carrier.replica.Node().String(), Peer: peer}
	o.ID, o.Folder, o.Until = "offer", folder.name, time.Now().Add(time.Hour)
	store := folder.offers.agent.Store
	if err := errors.Join(store.Update(func([]offers.Offer) []offers.Offer { return []offers.Offer{o} }), folder.RefreshOffers()); err != nil {
		t.Fatal(err)
	}
	all, _ := store.Load()
	code, err := members.ParseCode(all[0].Code)
	if err != nil {
		t.Fatal(err)
	}
	return code
}

// carried returns the address that leads through m's session with peer, as offers accept uses it.
func (m *testNode) carried(peer *testNode) sshconn.Address {
	dial := func(ctx context.Context) (net.Conn, error) {
		client, err := control.Dial(ctx, m.replica.SocketPath())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return client.ConnectOffered(ctx, peer.replica.Node().String())
	}
	at := sshconn.Address{Name: peer.name, Dial: dial}
	eventually(m.t, "the peer serves the stream", func() string {
		conn, err := dial(m.t.Context())
		if err != nil {
			return err.Error()
		}
		conn.Close()
		return ""
	})
	return at
}

// sent returns all that comes back for a version line that names to.
func sent(t *testing.T, at sshconn.Address, to sshconn.Tag) string {
	t.Helper()
	var conn net.Conn
	eventually(t, "a stream", func() string { // only a few may be open at a time
		var err error
		conn, err = at.Dial(t.Context())
		return unless(err == nil, fmt.Sprint(err))
	})
	defer conn.Close()
	fmt.Fprintf(conn, "SSH-2.0-resonate to=%s\r\n", to)
	answer, _ := io.ReadAll(io.LimitReader(conn, 7))
	return string(answer)
}

func TestMemberOfOneFolderGetsNothingOfAnother(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	h := newHost(t, t.TempDir(), PortOptions{})
	shared, secret := newMachine(t, "shared", nil, h.hosted), newMachine(t, "secret", map[string]string{"f": "secret"}, h.hosted)
	member, friend := newMachine(t, "member", nil), newMachine(t, "friend", nil)
	for _, m := range []*testNode{member, friend} {
		m.joinsAt(h.Addr().String(), shared)
		m.serveControl()
	}
	port, unknown := sshconn.TCP(h.Addr().String()), sshconn.Tag{1}

	// Without the 80 bits of the name, the port says the same as one without further folders.
	for _, to := range []sshconn.Tag{{}, unknown} {
		if got, err := answerAt(t, port, to); got != keyOf(shared.machines.key.PublicKey()) || !errors.Is(err, sshconn.ErrRefused) {
			t.Errorf("to=%s: got %v, %v, want a refusal under the machine's key", to, got.ID(), err)
		}
	}
	// With them, the folder refuses the member's key like any other, and so it does that of the member's machine.
	port.To = secret.tag()
	for _, id := range []*sshconn.Identity{member.replica.Identity(), member.machines.key} {
		if _, err := sshconn.DialList(t.Context(), port, id, func(sshconn.PublicKey) error { return nil }); !errors.Is(err, sshconn.ErrRefused) {
			t.Errorf("the list of files: got %v, want a refusal", err)
		}
	}

	// On the accept stream even the name shows nothing, although the folder is on offer to another member.
	code := offer(t, secret, shared, friend.replica.Node().String())
	stream := member.carried(shared)
	for _, to := range []sshconn.Tag{{}, unknown, secret.tag(), shared.tag()} {
		if got := sent(t, stream, to); got != "" {
			t.Errorf("to=%s: got %q on the accept stream, want nothing", to, got)
		}
	}
	if _, err := newMachine(t, "thief", nil).JoinThrough(t.Context(), stream.Name, stream.Dial, code, yes); err == nil {
		t.Error("the code of another member's offer works on the accept stream")
	}
	if got := secret.knows(); got != "secret" || len(member.Offers()) > 0 {
		t.Errorf("got the members %q and the offers %v, want none", got, member.Offers())
	}

	stream = friend.carried(shared)
	if _, err := newMachine(t, "guest", nil).JoinThrough(t.Context(), stream.Name, stream.Dial, code, yes); err != nil {
		t.Errorf("the member that has the offer: %v", err)
	}
	if got := sent(t, stream, secret.tag()); got != "" {
		t.Errorf("once the offer is used: got %q, want nothing", got)
	}
}

func TestStoppedFolderBehindAnotherOnesPortIsAway(t *testing.T) {
	t.Parallel()
	owner, first := newMachine(t, "owner", nil), newMachine(t, "first", nil)
	photos := newMachine(t, "photos", nil, func(m *testNode) { m.home = owner.home })
	second := newMachine(t, "second", nil, func(m *testNode) { m.home = first.home })
	photos.serveControl()
	first.joins(owner)
	second.joinsAt(owner.address(), photos)
	photos.end()
	eventually(t, "the peer is away", func() string {
		p := second.mesh.Load().Peers()[0]
		if p.State == sshconn.Away && errors.Is(p.Err, sshconn.ErrNotServed) {
			return ""
		}
		if p.State == sshconn.Away { // during an attempt it would start the next, before the result can be seen
			second.mesh.Load().DialNow()
		}
		return fmt.Sprint(p)
	})
}

func TestHundredFoldersConnectThroughOnePort(t *testing.T) {
	level.Soak(t)
	server, laptop := newHost(t, t.TempDir(), PortOptions{}), newHost(t, t.TempDir(), PortOptions{})
	var there, here []*testNode
	for range 100 {
		there, here = append(there, newMachine(t, "there", nil, server.hosted)), append(here, newMachine(t, "here", nil, laptop.hosted))
	}
	for i := range here {
		for from, to := range map[*testNode]*testNode{here[i]: there[i], there[i]: here[i]} {
			if _, err := from.Trust(t.Context(), to.replica.Identity().AuthorizedKey()); err != nil {
				t.Fatal(err)
			}
		}
	}
	began := time.Now()
	for _, m := range here {
		if err := m.SetPeers([]string{server.Addr().String()}); err != nil {
			t.Fatal(err)
		}
	}
	for i, m := range here {
		eventually(t, "each folder has a session with its own peer", func() string {
			p := m.mesh.Load().Peers()[0]
			return unless(p.Session != nil && p.ID.Tag() == there[i].tag(), fmt.Sprint(p))
		})
	}
	t.Logf("connected after %v", time.Since(began))
}
