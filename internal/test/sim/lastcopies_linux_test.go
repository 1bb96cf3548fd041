package sim

import (
	"fmt"
	"testing"

	"resonate/merkle"
)

func TestLastCopiesIncludeWhatIsNotSent(t *testing.T) {
	scenario(t, "node A\nnode B mode=receive\nA: create f old\nsleep 5s", func(c *cluster) {
		a, b := c.nodes[0], c.nodes[1]
		check := func(asker, leaver *node, want string) {
			id, err := merkle.ParseNodeID(leaver.status().NodeID)
			c.must(err)
			asker.daemon.on(func() {
				last, err := asker.daemon.replica.LastCopies(c.ctx, id)
				if got := fmt.Sprint(last.Places, last.Unsent, last.UnsentPaths); err != nil || got != want {
					t.Errorf("%s about %s: got %s, %v, want %s", asker.name, leaver.name, got, err, want)
				}
			})
		}
		a.write("just saved", "new")
		check(a, a, "[] 0 []")
		check(a, b, "[] 0 []")
		b.write("f", "changed on the backup")
		c.play("sleep 5s")
		check(b, b, "[] 1 [f]")
		check(a, b, "[] 1 []")
		check(a, a, "[{f 1}] 0 []")
		c.play("B: stall 1m")
		check(b, a, "[{f 1}] 0 []")
	})
}
