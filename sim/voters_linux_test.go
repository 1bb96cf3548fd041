package sim

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"resonate/locking/quorum"
)

// TestVoterComesBackToStrangers cuts off the three voters, one after the other, and others take their places. When the
// first is back, its log names nobody who could tell it so.
func TestVoterComesBackToStrangers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, newDice(1), shape{sites: make([]string, 6), locks: true})
		time.Sleep(30 * time.Second)
		voters := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.daemon.Load().desk.Status().Role != quorum.Voter })
		if len(voters) != 3 {
			t.Fatalf("%d nodes vote, want 3", len(voters))
		}
		for _, n := range voters {
			n.cutOff(time.Hour)
			time.Sleep(2 * time.Minute)
		}
		voters[0].cutOff(0)
		time.Sleep(30 * time.Second)
		if s := voters[0].daemon.Load().desk.Status(); s.Role != quorum.Client || !s.Sure {
			t.Errorf("it is a %s, and has locks: %v; want a client with locks", s.Role, s.Sure)
		}
	})
}

// cutOff cuts all cables of a node for a time.
func (n *node) cutOff(length time.Duration) {
	for _, w := range n.c.cables {
		if w.a == n || w.b == n {
			w.cut(length)
		}
	}
}
