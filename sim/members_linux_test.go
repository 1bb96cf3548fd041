package sim

import (
	"testing"
	"testing/synctest"
	"time"

	"resonate/members"
)

// TestManyNodesAgreeOnMembers has so many nodes that they tell each other only what is new of the members.
func TestManyNodesAgreeOnMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, newDice(1), shape{sites: make([]string, 12)})
		first := c.nodes[0].daemon.Load().replica
		for _, name := range []string{"told at once", "told after a rest"} {
			c.must(first.ChangeMembers(c.ctx, func(s *members.Set) error {
				_, err := s.Profile(name, nil, false, time.Now())
				return err
			}))
		}
		c.mustAgree()
		for _, n := range c.nodes {
			if set := n.daemon.Load().replica.Members(); set.Digest() != first.Members().Digest() {
				t.Errorf("%s knows other statements than A, of %d members", n.name, len(set.List()))
			}
		}
	})
}
