package sshconn

import (
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// A countedConn counts its writes.
type countedConn struct {
	net.Conn
	writes atomic.Int64
}

func (c *countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

// dialCounted connects to a with one cipher. The link has no session, so it writes nothing by itself.
func dialCounted(t *testing.T, a *node, cipher string) (*countedConn, *link) {
	tcp, err := net.Dial("tcp", a.addr())
	if err != nil {
		t.Fatal(err)
	}
	conn, host := &countedConn{Conn: tcp}, &hostCheck{permit: trustAll}
	config := clientConfig(newTestIdentity(t), memberUser, host)
	config.Ciphers = []string{cipher}
	l, err := clientHandshake(t.Context(), newWire(conn, nil), TCP(a.addr()), host, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.shut)
	l.start(nil)
	return conn, l
}

// A packet that was held back would never be answered. So this also fails if the library changes how it writes.
func TestEachPacketIsOneWrite(t *testing.T) {
	a := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t)
	for _, cipher := range algorithms().Ciphers {
		conn, l := dialCounted(t, a, cipher)
		defer time.AfterFunc(patience, l.close).Stop()
		for _, around := range []int{libraryBuffer, 2 * libraryBuffer, 8 * libraryBuffer} {
			for size := around - 96; size < around+32; size++ {
				before := conn.writes.Load()
				if ok, _, err := l.conn.SendRequest(keepaliveRequest, true, make([]byte, size)); !ok || err != nil {
					t.Fatalf("%s, %d bytes: no answer: %v", cipher, size, err)
				}
				if got := conn.writes.Load() - before; got != 1 {
					t.Fatalf("%s, %d bytes: got %d writes, want one", cipher, size, got)
				}
			}
		}
	}
}
