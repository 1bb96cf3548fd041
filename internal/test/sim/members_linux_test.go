package sim

import (
	"fmt"
	"testing"
	"time"

	"resonate/internal/network/members"
)

// TestManyNodesAgreeOnMembers has so many nodes that they tell each other only what is new of the members.
func TestManyNodesAgreeOnMembers(t *testing.T) {
	scenario(t, "", func(c *cluster) {
		for i := range 12 {
			c.play(fmt.Sprintf("node %c", 'A'+i))
		}
		c.play("agree")
		first := c.nodes[0].daemon.replica
		for _, name := range []string{"reported at once", "reported after a rest"} {
			c.must(first.ChangeMembers(c.ctx, func(s *members.Set) error {
				_, err := s.Profile(name, nil, false, time.Now())
				return err
			}))
		}
		c.play("agree")
		for _, n := range c.nodes {
			if set := n.daemon.replica.Members(); set.Digest() != first.Members().Digest() {
				t.Errorf("%s knows other statements than A, of %d members", n.name, len(set.List()))
			}
		}
	})
}
