package sim

import (
	"slices"
	"strings"
	"time"
)

// The rule of time: without faults, every change is everywhere within a second. So no node waits out a time-out
// between connected, healthy nodes. Users may delay a change themselves: by changing the path again, or by locking it.
// The second then begins at the last of these.

const (
	arriveWithin = time.Second
	// recoveryTime is how long a disruption may still delay changes after the nodes have agreed again: a lock of a
	// daemon that has ended lasts as long as its session.
	recoveryTime = orphanTime
	// sitesTime is how long sites take after the start to choose the nodes that represent them.
	sitesTime = 4 * time.Second
)

// timing is what the judge needs for the rule of time.
type timing struct {
	healthyFrom time.Time      // no disruption has an effect after this
	actions     []*action      // of this round
	locking     map[string]int // by area: the explicit locks that users hold or wait for
	expanding   bool           // the round has begun with one voter, and there are to be three
}

// An action is a deed of a user, or the end of an explicit lock.
type action struct {
	what  string
	areas []string
}

// area returns the first name of a path, as disks that fold names see it. A change may wait for one above it or beside
// it in its area, and for no other.
func area(path string) string {
	top, _, _ := strings.Cut(conflictTag.ReplaceAllString(path, ""), "/")
	return strings.ToLower(top)
}

// noteDisruption suspends the rule. It is called at the disruption, and again when the nodes have agreed after it.
func (t *timing) noteDisruption() { t.healthyFrom = time.Now().Add(recoveryTime) }

// endTimedRound is for nodes that have agreed.
func (c *cluster) endTimedRound() {
	if c.ledger.disturbed && !c.healthyFrom.IsZero() {
		c.noteDisruption()
	}
	c.actions = nil
	settled := func(n *node) bool {
		return n.daemon.lockService == nil || len(n.daemon.lockService.Status().Voters) >= 3
	}
	c.expanding = len(c.nodes) >= 3 && !slices.ContainsFunc(c.nodes, settled)
}

// lockAsked and lockEnded enclose the time in which a user holds a lock or waits for it.
func (t *timing) lockAsked(path string) {
	if t.locking == nil {
		t.locking = make(map[string]int)
	}
	t.locking[area(path)]++
}

func (n *node) lockEnded(path string) {
	n.c.locking[area(path)]--
	n.c.timeAction(n.name+": unlock "+path, path)
}

// timeAction has the judge compare the folders when an action is due everywhere.
func (c *cluster) timeAction(what string, paths ...string) {
	a, limit := &action{what: what}, arriveWithin+c.hardwareTime()
	for _, path := range paths {
		a.areas = append(a.areas, area(path))
	}
	c.actions = append(c.actions, a)
	if c.healthy() {
		c.running.Go(func() {
			if sleep(c.ctx.Done(), limit) && c.healthy() {
				c.asUser(func() { c.checkArrived(a, limit) })
			}
		})
	}
}

// timeWait holds a user's wait for the daemon to the same limit. The function that it returns ends the wait.
func (c *cluster) timeWait(what string) (end func()) {
	begun, healthy := time.Now(), c.healthy()
	return func() {
		// The wait itself may have disturbed the round, so only disruptions excuse it.
		if took := time.Since(begun); healthy && begun.After(c.healthyFrom) && took > arriveWithin+c.hardwareTime() {
			c.fail("late", "%s in %v", what, took)
		}
	}
}

// healthy tells whether each node is connected with each other one, and nothing has gone wrong lately.
func (c *cluster) healthy() bool {
	sites := slices.ContainsFunc(c.nodes, func(n *node) bool { return n.site != "" })
	mesh := len(c.cables) == len(c.nodes)*(len(c.nodes)-1)/2
	return mesh && c.bucket == nil && !c.hasLazy() && !c.ledger.disturbed && time.Now().After(c.healthyFrom) &&
		(!sites || time.Since(c.begun) > sitesTime)
}

// hardwareTime is what slow cables and disks add to the second. A conflict takes a dozen steps, each of which may have
// to wait for a cable and for a disk. It takes as many again to make three voters of one.
func (c *cluster) hardwareTime() time.Duration {
	const steps, fastCable, fastDisk = 12, 25 * time.Millisecond, 5 * time.Millisecond
	var cable, disk time.Duration
	for _, w := range c.cables {
		cable = max(cable, w.delay)
	}
	for _, n := range c.nodes {
		disk = max(disk, n.slow)
	}
	if cable <= fastCable && disk <= fastDisk {
		return 0
	}
	if c.expanding {
		return 2 * steps * (cable + disk)
	}
	return steps * (cable + disk)
}

// checkArrived wants all folders to be equal where an action has changed something, unless users have been busy there
// since.
func (c *cluster) checkArrived(a *action, limit time.Duration) {
	at := slices.Index(c.actions, a)
	if at < 0 { // the nodes have agreed meanwhile
		c.Timed++
		return
	}
	joined := c.joinedWith(a)
	for name, locks := range c.locking {
		if locks > 0 && joined(name) {
			return
		}
	}
	for _, later := range c.actions[at+1:] {
		if slices.ContainsFunc(later.areas, joined) {
			return
		}
	}
	c.Timed++
	first := c.nodes[0]
	want := list(first.dir)
	for _, n := range c.nodes[1:] {
		got := list(n.dir)
		for _, path := range got.differences(want) {
			reserved := (n.folds || first.folds) && area(path) == twinName // a freed name waits for the rest of a save
			if joined(area(path)) && !n.cannotStore(path, want) && !reserved {
				c.failAt("late", path, "%v after %q, %s has %v at %s, and %s has %v",
					limit, a.what, n.name, got[path], path, first.name, want[path])
				return
			}
		}
	}
}

// joinedWith returns a function that tells whether an area is one of a's, or is joined with one by moves or hard links.
func (c *cluster) joinedWith(a *action) func(area string) bool {
	areas := slices.Clone(a.areas)
	for i := 0; i < len(areas); i++ {
		for _, other := range c.actions {
			if !slices.Contains(other.areas, areas[i]) {
				continue
			}
			for _, name := range other.areas {
				if !slices.Contains(areas, name) {
					areas = append(areas, name)
				}
			}
		}
	}
	return func(name string) bool { return c.ledger.linked || slices.Contains(areas, name) }
}
