package sim

import (
	"context"
	"maps"
	"slices"
	"time"
)

// part ends all sessions. Until the next "agree", nodes have a session only in a step "meet".
func (c *cluster) part() {
	c.ledger.disturbed = true
	c.noteDisruption()
	for _, w := range c.cables {
		w.part()
	}
}

func (w *cable) part() {
	w.parted = true
	w.cut(0)
}

// meetWithin is how long a meeting waits for daemons that are down.
const meetWithin = 5 * time.Second

// meet gives two parted nodes one session, and cuts it after a time.
func (n *node) meet(peer *node, length time.Duration) {
	i := slices.IndexFunc(n.c.cables, func(w *cable) bool { return w.a == n && w.b == peer || w.a == peer && w.b == n })
	if i < 0 || !n.c.cables[i].parted {
		return
	}
	w := n.c.cables[i]
	begun, stop := context.WithTimeout(n.c.ctx, meetWithin)
	defer stop()
	w.parted, w.begun = false, stop
	<-begun.Done()
	time.Sleep(length)
	w.part()
}

// checkTidy wants each line that no user has removed exactly once, no other line, and no conflict copy. It follows
// contents, so it holds wherever a rename has taken them.
func (c *cluster) checkTidy(folder listing) {
	found := make(map[string]string)
	for _, path := range slices.Sorted(maps.Keys(folder)) {
		if conflictTag.MatchString(path) {
			c.failAt("split", path, "%s is a conflict copy, and only one user has changed files", path)
		}
		for _, line := range slices.Sorted(maps.Keys(listing{path: folder[path]}.lines())) {
			if c.ledger.owed[line] == nil {
				c.failAt("returned", path, "%s has the line %q, which a user has removed", path, line)
			} else if other, twice := found[line]; twice {
				c.failAt("split", path, "the line %q is in %s and in %s", line, other, path)
			}
			found[line] = path
		}
	}
}
