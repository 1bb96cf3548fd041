package sim

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"resonate/internal/test/level"
)

// TestStoppedStoreIsReported plays the scripts after which nodes cannot sync through the store by themselves.
// They have to say so, and the remedy has to work.
func TestStoppedStoreIsReported(t *testing.T) {
	level.E2E(t)
	for _, tt := range []struct {
		script, nodes, advice string
		remedy                func(*cluster)
	}{
		{"lost-segments-and-all-restored", "A B C", "connect the restored machines directly", func(c *cluster) {
			w := &cable{a: c.node("A"), b: c.node("B"), delay: nearDelay}
			c.running.Go(func() { w.run(c.ctx) })
			w.a.turnOn()
			w.b.turnOn()
			c.play("A: create x w4", "B: create y w5", "sleep 30s")
			w.part()
		}},
		{"damaged-packs-and-power-cut", "A", "resonate lost accept -force", func(c *cluster) {
			c.node("A").traps, c.node("B").traps = nil, nil
			c.playFeature("A: force-lost b -> 1")
		}},
	} {
		t.Run(tt.script, func(t *testing.T) {
			text, err := os.ReadFile("testdata/failing/" + tt.script + ".txt")
			if err != nil {
				t.Fatal(err)
			}
			scenario(t, strings.TrimSuffix(string(text), "agree\n"), func(c *cluster) {
				_ = c.bucket.awaitRest() // there is none
				for name := range strings.FieldsSeq(tt.nodes) {
					c.play(name+": turn", name+": sync")
					if problems := fmt.Sprint(c.node(name).daemon.store.Status().Problems); !strings.Contains(problems, tt.advice) {
						c.fail("unexpected", "%s reports %s, want %q", name, problems, tt.advice)
					}
				}
				tt.remedy(c)
				if err := c.bucket.awaitRest(); err != nil {
					c.fail("restless", "after the remedy: %v", err)
				}
			})
		})
	}
}
