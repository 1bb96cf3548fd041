package sshconn

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/crypto/ssh"
)

func TestWantedBy(t *testing.T) {
	const hex = "0102030405060708090a"
	tag := Tag{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
	for line, want := range map[string]Tag{
		"SSH-2.0-resonate to=" + hex + "\r\n":           tag,
		"SSH-2.0-resonate later to=" + hex + " x\nrest": tag,
		"SSH-2.0-resonate to=" + hex:                    {},
		"SSH-2.0-resonate to=" + hex + "00\r\n":         {},
		"SSH-2.0-resonate to=" + hex[2:] + "\r\n":       {},
		"SSH-2.0-resonate " + hex + "\r\n":              {},
		"SSH-2.0-resonate\r\nto=" + hex + "\r\n":        {},
		"SSH-2.0-OpenSSH to=" + hex + "\r\n":            {},
	} {
		if got := wantedBy([]byte(line)); got != want {
			t.Errorf("%q: got %v, want %v", line, got, want)
		}
	}
}

func FuzzVersionLine(f *testing.F) {
	f.Add([]byte(clientVersion(Tag{1}) + "\r\nrest"))
	f.Add([]byte(softwareVersion + " to=zz to=\n"))
	f.Add(bytes.Repeat([]byte("SSH-"), 100))
	f.Fuzz(func(t *testing.T, data []byte) {
		first := readFirst(bytes.NewReader(data))
		if len(first) > versionBuffer || !bytes.HasPrefix(data, first) {
			t.Fatalf("read %q", first)
		}
		to := wantedBy(first)
		if slowly := wantedBy(readFirst(iotest.OneByteReader(bytes.NewReader(data)))); slowly != to {
			t.Errorf("got %v at once, and %v byte by byte", to, slowly)
		}
		if again := wantedBy([]byte(clientVersion(to) + "\r\n")); again != to {
			t.Errorf("got %v, then %v", to, again)
		}
	})
}

func trustOnly(n *node) func(ssh.PublicKey) error {
	return func(key ssh.PublicKey) error {
		if idOf(key) != n.identity.id {
			return ErrUntrusted
		}
		return nil
	}
}

// behindAPort returns a node, and another one whose port leads to it: directly, or as from another process.
func behindAPort(t *testing.T, forwarded bool) (inner, port *node) {
	inner = listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t)
	route := func(_ context.Context, c Caller) Destination {
		switch {
		case c.To != inner.identity.id.Tag():
			return Destination{}
		case !forwarded:
			return Destination{Mesh: inner.mesh}
		}
		local, remote := net.Pipe()
		inner.mesh.AcceptForwarded(remote, c)
		return Destination{Conn: local}
	}
	return inner, listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustNobody, func(n *node) { n.route = route }).run(t)
}

func dialMember(t *testing.T, member *node, addr string) *node {
	n := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustOnly(member)).run(t)
	n.mesh.SetMembers([]Target{{member.identity.id, []string{addr}}})
	return n
}

func TestPortHandsOverItsConnection(t *testing.T) {
	inner, port := behindAPort(t, false)
	ours, theirs := dialMember(t, inner, port.addr()).next(t), inner.next(t)
	if _, isTCP := theirs.control.wire.Conn.(*net.TCPConn); !isTCP || ours.Route() != Direct {
		t.Errorf("got a %T and the route %s, want the socket itself", theirs.control.wire.Conn, ours.Route())
	}
	port.stop()
	exchange(t, ours.Control(), theirs.Control(), "without the port")
}

func TestDeadForwarderIsNoDeadNode(t *testing.T) {
	inner, port := behindAPort(t, true)
	ours, theirs := dialMember(t, inner, port.addr()).next(t), inner.next(t)
	exchange(t, ours.Control(), theirs.Control(), "through the port")
	if want := ours.control.conn.LocalAddr().String(); theirs.Addr() != want {
		t.Errorf("got the remote address %s, want %s", theirs.Addr(), want)
	}
	port.stop()
	for _, s := range []*Session{ours, theirs} {
		if s.Crashed(t.Context(), []string{"127.0.0.1:0"}) || s.Route() != Forwarded {
			t.Errorf("after %q on the route %s, the peer counts as crashed", s.Err(), s.Route())
		}
	}
}

func TestConfiguredAddressIsTriedForEachMember(t *testing.T) {
	inner, port := behindAPort(t, false)
	n := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustOnly(inner)).run(t, port.addr())
	n.mesh.SetMembers([]Target{{ID: NodeID{1}}, {ID: inner.identity.id}, {ID: NodeID{2}}})
	n.next(t)
	if p := n.mesh.Peers()[0]; p.Address != port.addr() || p.ID != inner.identity.id {
		t.Errorf("got %v at %s, want the member", p.ID, p.Address)
	}
}

func TestUnknownNameGetsThePortsOwnNode(t *testing.T) {
	_, port := behindAPort(t, false)
	for _, to := range []Tag{{}, {1}} {
		var got NodeID
		_, err := DialList(t.Context(), Address{Name: port.addr(), To: to}, newTestIdentity(t), func(key ssh.PublicKey) error {
			got = idOf(key)
			return nil
		})
		if got != port.identity.id || !errors.Is(err, ErrRefused) {
			t.Errorf("to=%v: got %v, %v, want a refusal by %v", to, got, err, port.identity.id)
		}
	}
}

// The peers of a machine's stopped folders keep dialling. That must not use up the limits of the port's own node.
func TestUnknownNamesAreLimitedSeparately(t *testing.T) {
	n := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t)
	greets := func(to Tag) bool {
		local, remote := net.Pipe()
		defer local.Close()
		n.mesh.take(t.Context(), &forwardedConn{remote, Caller{Remote: netip.MustParseAddrPort("192.0.2.1:1")}}, []byte(clientVersion(to)+"\r\n"))
		_, err := local.Read(make([]byte, 1))
		return err == nil
	}
	eventually(t, "the limit", func() bool { return !greets(Tag{1}) })
	for range newBurst {
		if !greets(n.identity.id.Tag()) {
			t.Fatal("a connection for the node itself was refused")
		}
	}
}

func TestLobbyClosesTheLongestSilent(t *testing.T) {
	l := acceptLimiter{places: make(chan struct{}, 2)}
	closed := make(chan int, 3)
	for i := range 3 {
		local, remote := net.Pipe()
		defer local.Close()
		l.enter(t.Context(), remote)
		go func() {
			defer l.leave()
			if _, open := l.readFirstBytes(t.Context(), remote, maxWait); !open {
				closed <- i
			}
		}()
	}
	if first := <-closed; first != 0 {
		t.Errorf("got connection %d closed, want the first", first)
	}
}

// A client such as a monitor waits for the server's line.
func TestSilentClientIsGreeted(t *testing.T) {
	t.Parallel()
	c := dialTest(t, listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t).addr())
	if line, err := io.ReadAll(io.LimitReader(c, int64(len(softwareVersion)))); !strings.HasPrefix(string(line), softwareVersion) {
		t.Errorf("got %q, %v, want the version", line, err)
	}
}
