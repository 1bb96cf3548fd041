package sshconn

import (
	"errors"
	"testing"
	"time"
)

// distantNodes gives a session whose dialling side takes its peer for distant; that side's is the second.
func remote(t *testing.T) (sa, sb *Session) {
	t.Helper()
	_, _, sa, sb = distantNodes(t)
	return sa, sb
}

func distantNodes(t *testing.T) (a, b *node, sa, sb *Session) {
	t.Helper()
	a = listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t)
	b = listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll, func(n *node) { n.timing.distantRTT = 0 }).run(t, a.addr())
	wide := func(s *Session) bool { return s != nil && s.ctx.Err() == nil && len(s.links()) == 1+wideBlocks }
	for range 5 {
		for end := time.Now().Add(maxWait / 4); time.Now().Before(end); time.Sleep(time.Millisecond) {
			select { // the newest of each: one side may have had a session that the other gave up
			case sa = <-a.sessions:
			case sb = <-b.sessions:
			default:
			}
			if wide(sa) && wide(sb) {
				return a, b, sa, sb
			}
		}
		if sb != nil {
			sb.Close() // one that does not come about in time is done without, until the next session
		}
	}
	t.Fatal("no session with all further connections")
	return nil, nil, nil, nil
}

// TestBlocksOfDistantPeers has block channels spread over several connections, in both directions, all of which serve.
func TestBlocksOfDistantPeers(t *testing.T) {
	sa, sb := remote(t)
	for _, side := range [][2]*Session{{sa, sb}, {sb, sa}} {
		for range 3 * wideBlocks {
			from, err := side[0].OpenBlocks(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			to, err := side[1].AcceptBlocks(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			exchange(t, from, to, "there")
			exchange(t, to, from, "and back")
		}
		for i, l := range side[0].links()[1:] {
			if got := l.opened.Load(); got != 3 {
				t.Errorf("channels on connection %d: got %d, want 3", i, got)
			}
		}
	}
	sb.Close()
	<-sa.Done()
	if _, err := sa.OpenBlocks(t.Context()); err == nil {
		t.Error("a channel can be opened after the end")
	}
}

// TestFurtherConnectionIsLost has a session go on without one of its further connections, and not without the first.
func TestFurtherConnectionIsLost(t *testing.T) {
	sa, sb := remote(t)
	sb.links()[wideBlocks].conn.Close()
	eventually(t, "both do without it", func() bool { return len(sa.links()) == wideBlocks && len(sb.links()) == wideBlocks })
	for range 2 * wideBlocks {
		from, err := sa.OpenBlocks(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		to, err := sb.AcceptBlocks(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		exchange(t, from, to, "still here")
	}
	sb.links()[1].conn.Close()
	<-sa.Done()
	if !errors.Is(sa.Err(), errLinkLost) {
		t.Errorf("end of the session: got %v, want %v", sa.Err(), errLinkLost)
	}
}

// TestFurtherConnectionsAreBounded has a peer ask for one more than there may be.
func TestFurtherConnectionsAreBounded(t *testing.T) {
	a, b, sa, _ := distantNodes(t)
	b.mesh.mu.Lock()
	secret := b.mesh.claims[a.identity.id].token
	b.mesh.mu.Unlock()
	for _, c := range []struct {
		name  string
		token token
	}{{"one too many", secret}, {"another token", newToken()}} {
		l, err := b.dial(t.Context(), TCP(a.addr()), nil)
		if err != nil {
			t.Fatal(err)
		}
		l.start(nil)
		if ok, _, err := l.conn.SendRequest(blocksRequest, true, c.token[:]); ok || err != nil {
			t.Errorf("%s: got %v, %v, want a refusal", c.name, ok, err)
		}
		l.shut()
	}
	if got := len(sa.links()); got != 1+wideBlocks {
		t.Errorf("connections: got %d, want %d", got, 1+wideBlocks)
	}
}
