package sshconn

import (
	"context"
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
	dial := func(ctx context.Context) (net.Conn, error) { return dialTCP(ctx, a.addr(), patience) }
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

// refusingSingle passes on the requests of a link, except that for a session without a second connection.
func refusingSingle(l *link) <-chan *ssh.Request {
	all, passed := l.requests, make(chan *ssh.Request)
	go func() {
		defer close(passed)
		for r := range all {
			if r.Type == blocksRequest {
				r.Reply(false, nil)
			} else {
				passed <- r
			}
		}
	}()
	return passed
}

// An earlier release needs a second login. That may be slow: its user has to touch a key, or its disk is busy.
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
			there.awaitRun(t.Context())
			go func() {
				g := &pendingConn{wire: newWire(remote, &there.endpoint.rates), uncounted: true}
				if l, _, err := there.endpoint.accept(t.Context(), g); err == nil {
					l.requests = refusingSingle(l)
					l.start(there)
				}
			}()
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
