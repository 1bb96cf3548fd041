package node

import (
	"fmt"
	"testing"
)

// peerStates describes the peers of m.
func (m *testNode) peerStates() (out []string) {
	m.t.Helper()
	s, err := m.Replica().Status(m.t.Context())
	if err != nil {
		m.t.Fatal(err)
	}
	for _, p := range s.Peers {
		out = append(out, p.State)
	}
	return out
}

// TestInviterHasMoved has a machine that was joined by an address that it has no more: it is no second peer, which is
// away for ever.
func TestInviterHasMoved(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "f"})
	a.end()
	b.end()
	b.start()
	a.peers = []string{b.address()}
	a.start() // at another port
	eventually(t, "b has one peer", func() string {
		if got := b.peerStates(); len(got) != 1 || got[0] != "connected" {
			return fmt.Sprintf("there are %q", got)
		}
		return ""
	})
}

// TestInviterIsForgotten has a machine forget the one by which it joined: it is alone then, and dials nobody any more.
func TestInviterIsForgotten(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "f"})
	if _, err := b.Forget(t.Context(), a.Replica().Node().String()); err != nil {
		t.Fatal(err)
	}
	alone := func() string {
		if s, err := b.Replica().Status(t.Context()); err != nil || s.State != "alone" {
			return fmt.Sprintf("%s, %v, with peers %q", s.State, err, b.peerStates())
		}
		return ""
	}
	eventually(t, "b is alone", alone)
	b.end()
	b.start()
	eventually(t, "b is alone after a restart", alone)
	if err := b.Replica().Wait(t.Context(), ""); err != nil {
		t.Errorf("wait: %v", err)
	}
}
