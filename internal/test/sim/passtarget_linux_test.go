package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
)

// followTarget fixes the target of n's pass with a peer, and calls work every 10 ms until nothing of it is left.
func (n *node) followTarget(peer *node, work func(i int)) (a control.Arrivals) {
	target := n.daemon.replica.PassTarget(peer.daemon.replica.Node().String())
	for i := 0; !a.Fixed || a.Left > 0; i++ {
		if i == 3000 {
			n.c.fail("restless", "the target does not arrive: %+v", a)
			break
		}
		work(i)
		time.Sleep(10 * time.Millisecond)
		var err error
		n.daemon.on(func() { a, err = target(n.c.ctx, true) })
		n.c.must(err)
	}
	return a
}

// distantPair are two nodes on a line of at least 20 ms that have just been cut apart.
const distantPair = "node A site=x\nnode B site=y\nagree\nsleep 10s\nA: cut 1s"

func TestTargetArrivesInABusyFolder(t *testing.T) {
	scenario(t, distantPair, func(c *cluster) {
		a, b := c.nodes[0], c.nodes[1]
		const files = 30
		for i := range files {
			a.write(fmt.Sprintf("d%d/f%d", i%3, i), incompressible(i, 1000<<(i%8)))
		}
		got := b.followTarget(a, func(i int) { a.write(fmt.Sprint("log", i), incompressible(i, 40<<10)) })
		if got.Problem != "" {
			t.Errorf("got the problem %q", got.Problem)
		}
		for i := range files {
			if path := fmt.Sprintf("d%d/f%d", i%3, i); b.read(path) != a.read(path) {
				t.Errorf("%s has not arrived", path)
			}
		}
	})
}

func TestTargetReportsAFileThatChangesTooFast(t *testing.T) {
	scenario(t, distantPair, func(c *cluster) {
		a, b := c.nodes[0], c.nodes[1]
		a.write("letter", "text")
		got := b.followTarget(a, func(i int) { a.write("db", incompressible(i, 40<<10)) })
		if !strings.HasPrefix(got.Problem, "db: ") || !got.Busy || b.read("letter") != "text" {
			t.Errorf("got %+v and the letter %q, want a problem of db, and the letter", got, b.read("letter"))
		}
	})
}
