package sim

import (
	"slices"
	"testing"

	"resonate/internal/test/level"
	"resonate/locking/quorum"
)

// TestVoterComesBackToStrangers cuts off the three voters, one after the other, and others take their places. When the
// first is back, its log names nobody who could tell it so.
func TestVoterComesBackToStrangers(t *testing.T) {
	level.E2E(t)
	scenario(t, "cluster locks\nnode A\nnode B\nnode C\nnode D\nnode E\nnode F\nsleep 30s", func(c *cluster) {
		voters := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool {
			return n.daemon.lockService.Status().Role != quorum.Voter
		})
		if len(voters) != 3 {
			t.Errorf("%d nodes vote, want 3", len(voters))
			return
		}
		for _, n := range voters {
			c.play(n.name+": cut 1h", "sleep 2m")
		}
		c.play(voters[0].name+": cut 0s", "sleep 30s")
		if s := voters[0].daemon.lockService.Status(); s.Role != quorum.Client || !s.Guaranteed {
			t.Errorf("it is a %s, and has locks: %v; want a client with locks", s.Role, s.Guaranteed)
		}
	})
}
