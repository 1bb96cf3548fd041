package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/locking"
	"resonate/locking/quorum"
)

const (
	oneWait = 3 * time.Second        // what a dead or frozen node may cost each other node, once
	noWait  = 300 * time.Millisecond // what later edits may take
)

// TestAbsentNodeCostsOneWait has a node die or fall silent, while the others edit in turns until its session is over.
func TestAbsentNodeCostsOneWait(t *testing.T) {
	level.E2E(t)
	for _, row := range []struct {
		name         string
		nodes        string
		leads, holds bool // the absent node
	}{
		{"leader and holder", "A B C", true, true},
		{"leader", "A B C", true, false},
		{"holder", "A B C", false, true},
		{"bystander", "A B C", false, false},
		{"sole voter and holder", "A B", true, true},
		{"sole voter", "A B", true, false},
		{"holder of two", "A B", false, true},
		{"leader of clients", "A B C D", true, true},
	} {
		for _, disruption := range []string{"stall", "kill", "power"} {
			t.Run(row.name+" "+disruption, func(t *testing.T) {
				lines := "cluster locks\nnode " + strings.ReplaceAll(row.nodes, " ", "\nnode ") + "\nsleep 30s"
				scenario(t, lines, func(c *cluster) {
					absent := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool {
						return n.daemon.lockService.Status().Leading == row.leads
					})]
					others := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == absent })
					slices.SortStableFunc(others, func(a, b *node) int { // a client edits first
						return strings.Compare(string(a.role()), string(b.role()))
					})
					holder := others[len(others)-1]
					if row.holds {
						holder = absent
					}
					c.play(holder.name+": create f first", "agree", absent.name+": "+disruption+" 1m")
					editInTurns(t, others)
					c.play("agree")
				})
			})
		}
	}
}

func (n *node) role() quorum.Role { return n.daemon.lockService.Status().Role }

// editInTurns wants at most one of each node's edits to wait. Some come in a row, and others after a pause.
func editInTurns(t *testing.T, nodes []*node) {
	waits := make(map[string][]time.Duration)
	for i := range 24 {
		n, path := nodes[i%len(nodes)], []string{"f", "f", "g", fmt.Sprint("new", i)}[i%4]
		if took := n.timeEdit(path, fmt.Sprint("w", i), nodes); took > noWait {
			waits[n.name] = append(waits[n.name], took)
		}
		time.Sleep(time.Duration(i/4) * 700 * time.Millisecond)
	}
	t.Logf("edits have waited for %v", waits)
	for name, own := range waits {
		if len(own) > 1 || own[0] > oneWait {
			t.Errorf("edits at %s have waited for %v; want one wait of at most %v", name, own, oneWait)
		}
	}
}

// timeEdit saves a file, and returns after what time it was published, and at all of some nodes.
func (n *node) timeEdit(path, word string, at []*node) time.Duration {
	began, d, verb := time.Now(), n.daemon, "save"
	if n.read(path) == "" {
		verb = "create"
	}
	n.c.play(fmt.Sprintf("%s: %s %s %s", n.name, verb, path, word))
	d.on(func() {
		n.c.must(d.replica.AwaitPublished(d.ctx, []locking.Scope{{Kind: locking.OnePath, Path: path}}))
	})
	lacks := func(other *node) bool { return other.read(path) != n.read(path) }
	for slices.ContainsFunc(at, lacks) && time.Since(began) < time.Minute {
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(began)
}
