package sim

import (
	"fmt"
	"testing"

	"resonate/internal/network/members"
)

// TestNewcomerChangesNoFile has a node join with newer files, and interrupts it at each stage.
func TestNewcomerChangesNoFile(t *testing.T) {
	interruptions := []string{"sleep 1ms"}
	for _, how := range []string{"kill", "stop", "cut"} {
		for _, label := range []string{"apply.", "apply.swap", "join.aside", "publish"} {
			for calls := 0; calls < 12; calls += 4 {
				interruptions = append(interruptions, fmt.Sprintf("C at %s +%d: %s 1s", label, calls, how))
			}
		}
	}
	for i, interruption := range interruptions {
		t.Run(interruption, func(t *testing.T) {
			scenario(t, fmt.Sprint("seed ", i+1), func(c *cluster) {
				c.play("cluster locks lag=5ms", "node A", "node B", "node C", "C: cut 4s",
					"A: create f w1", "A: create g w2", "A: mkdir d", "A: create d/h w3", "A: mkdir e", "A: create e/i w4", "sleep 2s",
					"C: create f w5", "C: mkdir g", "C: create g/j w6", "C: mkdir d", "C: create d/h w7", "C: create d/k w8", "C: create e w9",
					"sleep 1s")
				if len(c.Faults) > 0 {
					return
				}
				newcomer := c.node("C").daemon
				newcomer.on(func() { c.must(newcomer.replica.YieldTo(c.ctx, members.ID(c.node("A").daemon.replica.Node()))) })
				c.play(interruption, "sleep 5s",
					"expect f=w1 f.conflict=w5 g=w2 g.conflict=dir g.conflict/j=w6 d=dir d/h=w3 d/h.conflict=w7 d/k=w8 e=dir e/i=w4 e.conflict=w9")
			})
		})
	}
}
