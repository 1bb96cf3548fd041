package sshconn

import (
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
)

func TestHandshakesOverlap(t *testing.T) {
	checked := make(chan struct{})
	finish := sync.OnceFunc(func() { close(checked) })
	defer finish()
	slow := func(n *node) { n.timing.handshake = time.Hour } // a further attempt would look like a second connection
	a := listenTest(t, newTestIdentity(t), "127.0.0.1:0", func(ssh.PublicKey) error { <-checked; return nil }, slow).run(t)
	line := newProxy(t, a.addr())
	b := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll, slow).run(t, line.addr())
	eventually(t, "the second connection is dialled while the first waits for its key to be checked", func() bool {
		line.mu.Lock()
		defer line.mu.Unlock()
		return len(line.conns) == 4 // two ends of each
	})
	finish()
	if sa, sb := a.next(t), b.next(t); len(sa.links()) != 2 || len(sb.links()) != 2 {
		t.Errorf("got %d and %d connections, want two", len(sa.links()), len(sb.links()))
	}
}
