package sim

import (
	"bytes"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
)

var simNodes = flag.Int("sim-nodes", 12, "how many nodes TestMessagesForOneChange and TestBytesForOneEdit have")

// manyNodes returns a script that starts n nodes, N0 and so on, and lets them sync the file "f".
func manyNodes(n int, options string) string {
	script := "cluster " + options + "\n"
	for i := range n {
		script += fmt.Sprintf("node N%d\n", i)
	}
	return script + "sleep 20s\nN0: create f old\nagree\nsleep 5s"
}

// hubFirst returns the nodes in the order of their IDs. In a mesh, the first is the hub.
func (c *cluster) hubFirst() []*node {
	return slices.SortedFunc(slices.Values(c.nodes), func(a, b *node) int {
		x, y := a.daemon.replica.Node(), b.daemon.replica.Node()
		return bytes.Compare(x[:], y[:])
	})
}

// wantSyncedIn fails unless all nodes are in sync after d.
func (c *cluster) wantSyncedIn(d time.Duration) {
	time.Sleep(d)
	if _, err := c.inSync(); err != nil {
		c.fail("late", "after %v: %v", d, err)
	}
}

// wantAt fails unless some nodes have a node's version of "f" after d.
func (n *node) wantAt(nodes []*node, d time.Duration) {
	time.Sleep(d)
	for _, other := range nodes {
		if other.read("f") != n.read("f") {
			n.c.fail("late", "after %v, %s lacks the change of %s", d, other.name, n.name)
		}
	}
}

// TestMessagesForOneChange bounds the messages of a mesh for one change, until it is silent again.
func TestMessagesForOneChange(t *testing.T) {
	const perNode = 10
	scenario(t, manyNodes(*simNodes, ""), func(c *cluster) {
		nodes := c.hubFirst()
		root := nodes[0].status().Roots.State
		for _, row := range []struct {
			by   int
			step string
		}{{1, "create g one"}, {1, "save g two"}, {0, "save g three"}, {2, "move g h"}, {3, "remove h"}} {
			before, _ := c.inSync()
			c.play(nodes[row.by].name + ": " + row.step)
			c.wantSyncedIn(200 * time.Millisecond)
			time.Sleep(10 * time.Second)
			after, _ := c.inSync()
			t.Logf("%s: %d messages among %d nodes", row.step, after-before, len(nodes))
			most := uint64(perNode * len(nodes))
			if strings.HasPrefix(row.step, "move") { // its note, and the acknowledgement of that
				most += uint64(2 * len(nodes))
			}
			if after-before > most {
				t.Errorf("%s: %d messages, want at most %d", row.step, after-before, most)
			}
		}
		if c.play("agree"); nodes[1].status().Roots.State != root {
			t.Error("the tombstones were not dropped")
		}
	})
}

// mostWriters is how many nodes add a file in bytesForOneEdit. Each of them lengthens the vectors of all.
const mostWriters = 30

// bytesForOneEdit returns what each of n nodes is sent for an edit of 100 bytes, until all are silent again. The first
// node, the last, and one between them take turns.
func bytesForOneEdit(t *testing.T, n int, shape string) (each int) {
	scenario(t, manyNodes(n, shape), func(c *cluster) {
		for _, node := range c.nodes[:min(n, mostWriters)] {
			node.write("of-"+node.name, node.name)
		}
		time.Sleep(time.Minute)
		writers := []*node{c.nodes[0], c.nodes[n/2], c.nodes[n-1]}
		for round := range 2 { // the first has what is sent once in a session
			each = 0
			for i, writer := range writers {
				_, bytes := c.sentDuring(func() { writer.write("f", fmt.Sprintf("%50d%50d", round, i)) })
				writer.wantAt(c.nodes, 0)
				each += int(bytes) / n / len(writers)
			}
		}
		if sent, _ := c.sentDuring(func() {}); sent > 0 {
			t.Errorf("%d nodes still send %d messages ten seconds after an edit", n, sent)
		}
	})
	return each
}

func TestBytesForOneEdit(t *testing.T) {
	for _, shape := range []string{"mesh", "star", "chain"} {
		t.Run(shape, func(t *testing.T) {
			option := strings.TrimPrefix(shape, "mesh")
			few := bytesForOneEdit(t, 3, option)
			for _, n := range []int{5, 7, *simNodes} { // a mesh of five is the largest without a hub
				many := bytesForOneEdit(t, n, option)
				if t.Logf("each of %d nodes gets %d bytes, and each of 3 gets %d", n, many, few); many > 3*few {
					t.Errorf("%d nodes: want at most three times as many", n)
				}
			}
		})
	}
}

func TestManyNodesThatAreNotAllConnected(t *testing.T) {
	level.E2E(t)
	for _, shape := range []string{"chain", "star"} {
		scenario(t, manyNodes(12, shape), func(c *cluster) {
			c.play("N11: save f new")
			c.wantSyncedIn(200 * time.Millisecond)
		})
	}
}

// TestManyNodesWithAFault has a node of a mesh edit a file while a connection, or the hub, does not work.
func TestManyNodesWithAFault(t *testing.T) {
	level.E2E(t)
	scenario(t, manyNodes(12, ""), func(c *cluster) {
		nodes := c.hubFirst()
		hub, author, distant := nodes[0], nodes[1], nodes[2]
		play := func(n *node, step string) { c.play(n.name + ": " + step) }

		play(author, "save f first") // the peers now have its audience
		c.play("agree")
		play(author, "cut 10s "+distant.name)
		c.play("sleep 10ms")
		play(author, "save f cut")
		author.wantAt(nodes, 100*time.Millisecond)
		c.play("agree")

		play(author, "stall 10s "+distant.name) // nobody knows: the hub's root shows the difference
		play(author, "save f stalled")
		author.wantAt(nodes, 1500*time.Millisecond)
		c.play("agree")

		play(hub, "stall 20s")
		play(author, "stall 20s "+distant.name)
		play(author, "save f without")
		author.wantAt(nodes[1:], 3500*time.Millisecond)
		for _, p := range nodes[3].status().Peers {
			if p.ID != hub.daemon.replica.Node().String() && !p.InSync {
				t.Errorf("without a hub, %s does not learn that %s is in sync", nodes[3].name, p.ID)
			}
		}
		c.play("agree")

		play(author, "save f last")
		c.play("sleep 10ms")
		play(hub, "kill 10s")
		time.Sleep(time.Second)
		if state := distant.status().State; state != "in sync" {
			t.Errorf("a second after the hub has died: %s", state)
		}
		c.play("expect f=last")
	})
}

// TestWaitAtAThirdNode checks that wait, at a node that has deferred its announcements, covers a peer that lacks them.
func TestWaitAtAThirdNode(t *testing.T) {
	scenario(t, manyNodes(12, ""), func(c *cluster) {
		nodes := c.hubFirst()
		author, distant, d := nodes[1], nodes[2], nodes[3].daemon
		c.play(author.name+": stall 10s "+distant.name, author.name+": save f new", "sleep 50ms")
		began := time.Now()
		d.on(func() { c.must(d.replica.Wait(d.ctx, "")) })
		if took := time.Since(began); took > 100*time.Millisecond {
			t.Errorf("wait took %v", took)
		}
		author.wantAt(nodes, 0)
	})
}
