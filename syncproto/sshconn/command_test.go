package sshconn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"

	"resonate/pkg/sys/process"
)

// carry copies between the standard streams and a TCP connection.
func carry(addr string) int {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		fmt.Fprintln(os.Stderr, "carry:", err)
		return 1
	}
	go func() {
		io.Copy(c, os.Stdin)
		c.(*net.TCPConn).CloseWrite()
	}()
	io.Copy(os.Stdout, c)
	return 0
}

// through gives an address that a command leads to.
func through(t *testing.T, addr string) Address {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return Address{Name: "ssh://" + addr, Dial: func(ctx context.Context) (net.Conn, error) {
		cmd := exec.Command(self)
		cmd.Env = append(os.Environ(), pipeTo+"="+addr)
		return DialProgram(ctx, cmd, 0)
	}}
}

// by hands a mesh what comes in on a listener that is not its own.
func by(t *testing.T, n *node) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			n.mesh.Accept(withoutDeadlines{c})
		}
	}()
	t.Cleanup(func() {
		l.Close()
		<-done
	})
	return l.Addr().String()
}

// withoutDeadlines is what a pipe can be.
type withoutDeadlines struct{ net.Conn }

func (withoutDeadlines) SetDeadline(time.Time) error      { return os.ErrNoDeadline }
func (withoutDeadlines) SetReadDeadline(time.Time) error  { return os.ErrNoDeadline }
func (withoutDeadlines) SetWriteDeadline(time.Time) error { return os.ErrNoDeadline }

// TestSessionThroughACommand: over a command's pipes at one end, and at the other
// over a connection that the mesh was handed.
func TestSessionThroughACommand(t *testing.T) {
	e, err := Listen(nil, Config{Identity: newTestIdentity(t), Trusted: trustAll})
	if err != nil {
		t.Fatal(err)
	}
	if e.Addr() != nil || len(e.Addrs()) != 0 {
		t.Errorf("listens on %v, want nothing", e.Addrs())
	}
	a := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll)
	a.Endpoint.Close()
	e.timing, e.log, a.Endpoint = a.timing, a.log, e
	a.run(t)
	b := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t)
	addr := through(t, by(t, a))
	if err := b.mesh.SetPeers([]Address{addr}); err != nil {
		t.Fatal(err)
	}
	sa, sb := a.next(t), b.next(t)
	exchange(t, sa.Control(), sb.Control(), "through a command")
	if p := b.mesh.Peers(); len(p) != 1 || p[0].Address != addr.Name || p[0].Session != sb {
		t.Errorf("peers: got %+v, want %s connected", p, addr.Name)
	}
	pid := pidOf(sb.control)
	if sb.Close(); process.Exists(pid) {
		t.Error("the command of a session that was closed still runs")
	}
	a.next(t)
	b.next(t)
}

func pidOf(l *link) int { return l.wire.Conn.(*commandConn).cmd.Process.Pid }

// The node of a login may have its connection before its mesh runs.
func TestAcceptWaitsForRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, err := Listen(nil, Config{Identity: newTestIdentity(t), Trusted: trustAll})
		if err != nil {
			t.Fatal(err)
		}
		mesh, err := NewMesh(e, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		local, remote := net.Pipe()
		defer remote.Close()
		accepted := make(chan error, 1)
		go func() { accepted <- mesh.Accept(local) }()
		synctest.Wait()
		go mesh.Run(t.Context())
		if err := <-accepted; err != nil {
			t.Errorf("a connection before Run: %v", err)
		}
	})
}

// relayedPipe is a net.Pipe on which both ends can write before either reads, as SSH does.
func relayedPipe() (local, remote net.Conn) {
	local, a := net.Pipe()
	b, remote := net.Pipe()
	relay := func(to, from net.Conn) {
		io.Copy(to, from)
		to.Close()
	}
	go relay(a, b)
	go relay(b, a)
	return local, remote
}

func TestAcceptIsBounded(t *testing.T) {
	a := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll, func(n *node) { n.timing.handshake = 200 * time.Millisecond }).run(t)
	addr := by(t, a)
	began := time.Now()
	wantClosed(t, dialTest(t, addr))
	if took := time.Since(began); took < 200*time.Millisecond {
		t.Errorf("closed after %v, before the deadline", took)
	}
	a.stop()
	local, remote := net.Pipe()
	if err := a.mesh.Accept(local); err == nil {
		t.Error("a mesh that has ended took a connection")
	}
	if _, err := remote.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the connection: got %v, want it closed", err)
	}
}

func TestCommandHasDeadlines(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	c, err := through(t, silent.Addr().String()).Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(10 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Read: got %v, want that the deadline has passed", err)
	}
	if _, err := c.Write(make([]byte, 1<<20)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Write: got %v, want that the deadline has passed", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := DialProgram(ctx, exec.Command("sleep", "1000"), 0); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: got %v", err)
	}
}

func FuzzTail(f *testing.F) {
	f.Add([]byte("one\ntwo\n\n"), 3)
	f.Fuzz(func(t *testing.T, text []byte, cut int) {
		var a, b Tail
		a.Write(text)
		cut = max(0, min(cut, len(text)))
		b.Write(text[:cut])
		b.Write(text[cut:])
		if got, want := b.Reason(), a.Reason(); got != want || len(got) > maxBannerSize {
			t.Errorf("in two pieces: got %q, want %q", got, want)
		}
	})
}

func TestReasonKeepsTheCause(t *testing.T) {
	const closed = "kex_exchange_identification: Connection closed by remote host\r\nConnection closed by UNKNOWN port 65535\r\n"
	for stderr, want := range map[string]string{
		"Welcome\nno space\n\n":                                                    "no space",
		"resonate: failed\n  try again\n":                                          "resonate: failed; try again",
		"me@jump: Permission denied (publickey).\r\n" + closed:                     "me@jump: Permission denied (publickey); Connection closed by UNKNOWN port 65535",
		"No host key is known for jump.\nHost key verification failed.\n" + closed: "No host key is known for jump; Host key verification failed.",
		closed: "Connection closed by UNKNOWN port 65535",
	} {
		var tail Tail
		if tail.Write([]byte(stderr)); tail.Reason() != want {
			t.Errorf("%q: got %q, want %q", stderr, tail.Reason(), want)
		}
	}
}
