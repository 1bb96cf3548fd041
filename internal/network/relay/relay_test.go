package relay

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"resonate/syncproto/sshconn"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var quiet = slog.New(slog.DiscardHandler)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); time.Sleep(2 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one with %q", err, text)
	}
}

// serve runs a relay on ln until the test ends.
func serve(t *testing.T, limits Limits, ln net.Listener) *Server {
	s := NewServer(must(LoadKeys(t.TempDir())), limits, quiet)
	var running sync.WaitGroup
	running.Go(func() { s.Run(t.Context(), ln) })
	t.Cleanup(running.Wait)
	return s
}

func startRelay(t *testing.T, limits Limits) (*Server, Address) {
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	s := serve(t, limits, ln)
	return s, must(s.keys.Address(ln.Addr().String()))
}

func (s *Server) hasMetric(line string) bool {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, nil)
	return strings.Contains(w.Body.String(), "\nresonate_relay_"+line+"\n")
}

type testNode struct {
	*Client
	id       sshconn.NodeID
	accepted chan sshconn.RoutedConn
}

func startNode(t *testing.T, a Address) *testNode {
	id := must(sshconn.LoadOrCreateIdentity(filepath.Join(t.TempDir(), "key")))
	n := &testNode{id: id.ID(), accepted: make(chan sshconn.RoutedConn, 8)}
	n.Client = Start(Config{
		Address: a, Identity: id, Log: quiet, Connected: func() {}, IsPeer: func(sshconn.NodeID) bool { return true },
		Accept: func(conn sshconn.RoutedConn, _ sshconn.NodeID) { n.accepted <- conn },
	})
	t.Cleanup(n.Close)
	return n
}

// connectedNodes returns two nodes, and the two ends of a call from the first to the second.
func connectedNodes(t *testing.T, address Address) (a, b *testNode, local, remote sshconn.RoutedConn) {
	t.Helper()
	a, b = startNode(t, address), startNode(t, address)
	if err := b.Await(t.Context()); err != nil {
		t.Fatal(err)
	}
	local, err := a.Call(t.Context(), b.id)
	if err != nil {
		t.Fatal(err)
	}
	remote = <-b.accepted
	t.Cleanup(func() { local.Close(); remote.Close() })
	return a, b, local, remote
}

// send checks that size random bytes arrive.
func send(t *testing.T, from, to net.Conn, size int) {
	t.Helper()
	sent, got := make([]byte, size), make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(sent)
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() { from.Write(sent) })
	if _, err := io.ReadFull(to, got); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes have not arrived intact: %v", size, err)
	}
}

func TestCall(t *testing.T) {
	s, address := startRelay(t, DefaultLimits)
	a, b, local, remote := connectedNodes(t, address)
	if got := local.RemoteAddr().String(); local.Route() != sshconn.Relayed || got != "relay/"+address.HostPort {
		t.Errorf("got route %s from %s, want the relay", local.Route(), got)
	}
	send(t, local, remote, 4<<20)
	send(t, remote, local, 1)
	if a.MayPunch(b.id) {
		t.Error("the caller would punch again at once")
	}
	if a.NetworkChanged(); !a.MayPunch(b.id) {
		t.Error("the caller would not punch on a new network")
	}
	if _, err := a.Call(t.Context(), sshconn.NodeID{1}); !errors.Is(err, ErrAbsent) {
		t.Errorf("call of an unknown node: got %v, want ErrAbsent", err)
	}
	local.Close()
	if _, err := remote.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("after the other end has closed: got %v, want EOF", err)
	}
	b.Close()
	for _, line := range []string{"nodes 1", "connections 0", "handshakes 0", "calls_total 1"} {
		eventually(t, line, func() bool { return s.hasMetric(line) })
	}
}

func TestWrongAddress(t *testing.T) {
	s, address := startRelay(t, DefaultLimits)
	wrong := address
	wrong.secret[15]++
	wantError(t, startNode(t, wrong).Await(t.Context()), errWrongSecret.Error())
	wrong = address
	wrong.fingerprint[15]++
	wantError(t, startNode(t, wrong).Await(t.Context()), "does not match the fingerprint")
	if !s.hasMetric("nodes 0") {
		t.Error("a refused node is waiting")
	}
}

func TestLimits(t *testing.T) {
	s, address := startRelay(t, Limits{Nodes: 2, Pairs: 1, Rate: 1 << 20})
	a, b, local, remote := connectedNodes(t, address)
	wantError(t, startNode(t, address).Await(t.Context()), errTooManyNodes.Error())
	_, err := a.Call(t.Context(), b.id)
	wantError(t, err, errTooManyPairs.Error())
	began := time.Now()
	send(t, local, remote, 256<<10)
	if took := time.Since(began); took < 150*time.Millisecond {
		t.Errorf("256 KiB took %v at 1 MiB/s", took)
	}
	if !s.hasMetric("refused_calls_total 1") {
		t.Error("the refused call is not counted")
	}
}

// pipes is a listener for tests in simulated time.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (p pipes) Addr() net.Addr { return nil }
func (p pipes) Close() error   { close(p.closed); return nil }

func (p pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

type fromHost struct {
	net.Conn
	host byte
}

func (c fromHost) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IP{192, 0, 2, c.host}, Port: 1} }

// dial connects from 192.0.2.host and sends text. The returned channel is closed when the relay hangs up.
func (p pipes) dial(host byte, text string) <-chan struct{} {
	local, remote := net.Pipe()
	p.conns <- fromHost{remote, host}
	closed := make(chan struct{})
	go io.WriteString(local, text)
	go func() {
		io.Copy(io.Discard, local)
		close(closed)
	}()
	synctest.Wait()
	return closed
}

func isClosed(c <-chan struct{}) bool {
	synctest.Wait()
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func servePipes(t *testing.T) (*Server, pipes) {
	p := pipes{make(chan net.Conn), make(chan struct{})}
	return serve(t, DefaultLimits, p), p
}

func TestStrangersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := servePipes(t)
		for what, text := range map[string]string{
			"another protocol":  "GET / HTTP/1.0\r\n\r\n",
			"an unknown ticket": pairMagic + strings.Repeat("x", 16),
			"a long handshake":  "SSH-2.0-x\r\n\x00\x03\x00\x00" + strings.Repeat("x", 2*maxHandshakeBytes),
		} {
			if !isClosed(p.dial(1, text)) {
				t.Errorf("%s: the connection stays open", what)
			}
		}
		other, first := p.dial(1, "SSH-"), p.dial(2, "")
		for range maxStrangers {
			p.dial(2, "")
		}
		if isClosed(other) || !isClosed(first) || s.strangers.Len() != maxStrangers {
			t.Errorf("after a crowd from one address: another's closed: %v, its first closed: %v, %d open", isClosed(other), isClosed(first), s.strangers.Len())
		}
		time.Sleep(handshakeTime)
		if !isClosed(other) || s.strangers.Len() != 0 {
			t.Errorf("%d silent connections are open after %v", s.strangers.Len(), handshakeTime)
		}
	})
}

func TestTicketsAndSilentPairsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := servePipes(t)
		called := &waiter{id: sshconn.NodeID{2}}
		s.register(called)
		call := func() (string, error) {
			mine, err := s.call(t.Context(), sshconn.NodeID{1}, prefixOf(called.id))
			return pairMagic + string(mine[:]), err
		}
		joined := must(call())
		theirs := (<-called.rings).ticket
		pair := p.dial(1, joined)
		p.dial(2, pairMagic+string(theirs[:]))
		if isClosed(pair) || !isClosed(p.dial(3, joined)) {
			t.Error("a ticket is not valid exactly once")
		}
		unanswered, unclaimed := p.dial(1, must(call())), must(call())
		for range maxTicketsOfNode - 2 {
			must(call())
		}
		if _, err := call(); err != errTooManyCalls {
			t.Errorf("call beyond the limit of tickets: got %v", err)
		}
		time.Sleep(ticketTime)
		if !isClosed(unanswered) || !isClosed(p.dial(1, unclaimed)) || isClosed(pair) || !s.hasMetric("connections 1") {
			t.Errorf("after %v, not only the joined pair is left", ticketTime)
		}
		time.Sleep(pairSilence)
		if !isClosed(pair) || !s.hasMetric("connections 0") || len(s.usage)+len(s.tickets) > 0 {
			t.Errorf("something is left after %v of silence", pairSilence)
		}
	})
}

func TestMayDial(t *testing.T) {
	ours := netip.MustParseAddrPort("192.0.2.1:1")
	for theirs, want := range map[string]bool{
		"198.51.100.1:1": true, "10.0.0.1:1": true,
		"127.0.0.1:22": false, "169.254.0.1:80": false, "[::]:0": false, "[2001:db8::1]:1": false,
	} {
		if got := mayDial(ours, netip.MustParseAddrPort(theirs)); got != want {
			t.Errorf("%s: got %v, want %v", theirs, got, want)
		}
	}
}

func TestPunchRejectsAnotherServer(t *testing.T) {
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	defer ln.Close()
	var echo sync.WaitGroup
	defer echo.Wait()
	echo.Go(func() {
		conn := must(ln.Accept())
		defer conn.Close()
		io.Copy(conn, conn)
	})
	theirs := offer{ln.Addr().(*net.TCPAddr).AddrPort(), [16]byte{2}}
	if conn := punch(context.Background(), &net.TCPAddr{}, offer{nonce: [16]byte{1}}, theirs); conn != nil {
		conn.Close()
		t.Error("a server without the peer's nonce was taken for the peer")
	}
}

func TestKeysAreKept(t *testing.T) {
	dir := t.TempDir()
	address := func() Address { return must(must(LoadKeys(dir)).Address("[::1]:7300")) }
	first := address()
	if again := must(ParseAddress(address().Text())); again != first {
		t.Errorf("got %s, want %s", again.Text(), first.Text())
	}
	os.WriteFile(filepath.Join(dir, "secret"), nil, 0o600)
	_, err := LoadKeys(dir)
	wantError(t, err, "damaged")
}
