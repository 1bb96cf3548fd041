package sim

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"resonate/beneath"
)

var (
	simRuns       = flag.Uint64("sim-runs", 20, "simulate so many clusters")
	simSeed       = flag.Uint64("sim-seed", 1, "the seed of the first cluster")
	simOperations = flag.Int("sim-operations", 40, "users do so many things in each of the four rounds of a cluster")
	simLogs       = flag.Bool("sim-logs", false, "add the logs of the nodes to the script of a run that fails")
)

// TestRandomClusters has users work on clusters of 2 to 7 nodes, while nodes are killed and cut off.
func TestRandomClusters(t *testing.T) {
	for seed := *simSeed; seed < *simSeed+*simRuns; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { randomRun(t, newDice(seed)) })
		})
	}
}

func randomRun(t *testing.T, d *dice) {
	c := startCluster(t, newDice(uint64(d.below(1<<30))), drawShape(d))
	u := newUsers(c, d)
	for range 4 { // later work often mends what has gone wrong, so it pays to look in between
		u.work(d)
		c.mustAgree()
		c.mustKeep(u.owed)
		if u.only != nil {
			c.mustHold(u.only, list(u.mirror))
		}
		if t.Failed() {
			return
		}
		c.note("all agree")
	}
}

// work is one round of operations, kills and cuts.
func (u *users) work(d *dice) {
	c := u.c
	u.begin(*simOperations)
	pace := pick(d, 5*time.Millisecond, 50*time.Millisecond, 500*time.Millisecond)
	actsEach, killsEach, cutsEach := pick(d, 3, 12, 100), pick(d, 100, 1000, never), pick(d, 20, 100, never)
	atLabel := func(n *node, l beneath.Label) {
		risky := strings.HasPrefix(string(l), "apply.") || strings.HasPrefix(string(l), "publish")
		if risky && c.dice.oneIn(actsEach) {
			u.act(n, "at "+string(l))
		}
		if c.dice.oneIn(killsEach) {
			c.note("%s is killed at %s", n.name, l)
			n.daemon.Load().kill()
		}
	}
	c.atLabel.Store(&atLabel)
	for u.act(pick(c.dice, c.nodes...), "") {
		if c.dice.oneIn(cutsEach) {
			c.cutSome(c.dice.upTo(20 * pace))
		}
		if c.dice.oneIn(5) {
			time.Sleep(c.dice.upTo(pace))
		}
	}
	c.atLabel.Store(nil)
}

const never = 1 << 30

func drawShape(d *dice) shape {
	s := shape{sites: make([]string, pick(d, 2, 2, 3, 3, 3, 3, 4, 4, 5, 7)), chain: d.oneIn(5), locks: d.oneIn(2)}
	s.lag = pick(d, 0, 10*time.Millisecond, 100*time.Millisecond)
	if d.oneIn(4) {
		for i := range s.sites {
			s.sites[i] = pick(d, "x", "y")
		}
	}
	return s
}

// cutSome cuts each cable or not, which makes partitions of every shape.
func (c *cluster) cutSome(length time.Duration) {
	for _, w := range c.cables {
		if c.dice.oneIn(2) {
			c.note("%s-%s is cut for %.3f s", w.a.name, w.b.name, length.Seconds())
			w.cut(length)
		}
	}
}
