package sshconn

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/ssh"
)

// connectedByCommand is connected for a session that has one connection.
func connectedByCommand(t testing.TB, options ...option) (a, b *node, sa, sb *Session) {
	t.Helper()
	a = listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll, options...).run(t)
	b = listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll, options...).run(t)
	dial := func(ctx context.Context) (net.Conn, error) { return dialTCP(ctx, a.addr(), maxWait) }
	if err := b.mesh.SetPeers([]Address{{Name: "ssh://a", Dial: dial}}); err != nil {
		t.Fatal(err)
	}
	return a, b, a.next(t), b.next(t)
}

func TestCommandNeedsOneConnection(t *testing.T) {
	_, _, sa, sb := connectedByCommand(t)
	for _, s := range [][2]*Session{{sa, sb}, {sb, sa}} {
		from, to := blockStream(t, s[0], s[1])
		if exchange(t, from, to, "a block"); len(s[0].links()) != 1 {
			t.Errorf("got %d connections, want one", len(s[0].links()))
		}
	}
}

// unmarked is a channel whose extra data ends after the hello.
type unmarked struct{ ssh.NewChannel }

func (c unmarked) ExtraData() []byte { return c.NewChannel.ExtraData()[:tokenSize+instanceSize] }

// acceptAsEarlier accepts a connection as the releases before 0.8 do, which refuse singleRequest.
func acceptAsEarlier(t *testing.T, m *Mesh, conn net.Conn) {
	m.awaitRun(t.Context())
	l, _, err := m.endpoint.accept(t.Context(), &pendingConn{wire: newWire(conn, &m.endpoint.rates), uncounted: true})
	if err != nil {
		return
	}
	opened, stripped := l.channels, make(chan ssh.NewChannel)
	go func() {
		defer close(stripped)
		for c := range opened {
			stripped <- unmarked{c}
		}
	}()
	all, passed := l.requests, make(chan *ssh.Request)
	go func() {
		defer close(passed)
		for r := range all {
			if r.Type == singleRequest {
				r.Reply(false, nil)
			} else {
				passed <- r
			}
		}
	}()
	l.channels, l.requests = stripped, passed
	l.start(m)
}

// The key exchange signs the version line, so the handshake fails unless both sides have the same.
func TestEarlyVersionIsSentOnce(t *testing.T) {
	a := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t)
	b := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll)
	addr := Address{Name: "ssh://a", Dial: func(ctx context.Context) (net.Conn, error) {
		conn, err := dialTCP(ctx, a.addr(), maxWait)
		if err == nil {
			_, err = io.WriteString(conn, EarlyVersion)
		}
		return AfterEarlyVersion(conn), err
	}}
	l, err := b.Endpoint.dial(t.Context(), addr, &a.Endpoint.identity.id)
	if err != nil {
		t.Fatal(err)
	}
	l.dismiss()
}

// An earlier release is refused after a second login. That may be slow, as when its user has to touch a key.
func TestSlowSecondLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sessions, logins atomic.Int32
		there := startMesh(t, &sessions)
		startMesh(t, &sessions, Address{Name: "ssh://there", Dial: func(context.Context) (net.Conn, error) {
			local, remote := relayedPipe()
			if logins.Add(1) > 1 {
				time.Sleep(commandTimeout - time.Second)
				return local, there.Accept(remote)
			}
			go acceptAsEarlier(t, there, remote)
			return local, nil
		}})
		time.Sleep(commandTimeout)
		if sessions.Load() != 2 || logins.Load() != 2 {
			t.Errorf("got %d ends of a session after %d logins, want 2 after 2", sessions.Load(), logins.Load())
		}
	})
}

// startMesh runs a mesh without a listener, which counts its sessions.
func startMesh(t *testing.T, sessions *atomic.Int32, peers ...Address) *Mesh {
	e, err := Listen(nil, Config{Identity: newTestIdentity(t), Trusted: trustAll})
	if err != nil {
		t.Fatal(err)
	}
	mesh, err := NewMesh(e, peers, func(ctx context.Context, _ *Session) error {
		sessions.Add(1)
		<-ctx.Done()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	go mesh.Run(t.Context())
	return mesh
}

// The answers to its keep-alives are stuck behind the sender's data.
func TestReceiverOnOneConnectionIsStillHeard(t *testing.T) {
	_, _, sa, sb := connectedByCommand(t, keepaliveOf(time.Hour))
	beating := make(chan struct{})
	go func() { defer close(beating); sb.beat(time.Millisecond) }()
	eventually(t, "keep-alives that need no answer", func() bool { _, received := sa.Keepalives(); return received > 10 })
	sb.Close()
	<-beating
}
