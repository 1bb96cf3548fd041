package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"resonate/internal/test/level"
)

// TestOneWriter draws ordinary work for one user, while daemons are stopped at random. See writer for what must hold.
func TestOneWriter(t *testing.T) { searchSeeds(t, drawWriter, runsOr(1)) }

// TestEachWorkflow does each workflow while the daemon is stopped. It also shows that none of their commands fails.
func TestEachWorkflow(t *testing.T) {
	level.E2E(t)
	for _, name := range slices.Sorted(maps.Keys(workflows)) {
		t.Run(name, func(t *testing.T) {
			scenario(t, "node A\nnode B\nwriter A B mixed\nwork keep site\nwork edit-all site\nagree", func(c *cluster) {
				c.play("A: stop 10s", "sleep 1s", "work "+name+" "+layoutDirs["mixed"][workflows[name].on][0])
				c.must(c.writer.err)
				c.play("work edit notes", "work delete notes", "work commit repo", "work insert data", "agree")
			})
		})
	}
}

// A writerAuthor draws a script in which only the user of A works.
type writerAuthor struct {
	*author
	dirs map[dirKind][]string
}

func drawWriter(seed uint64, without []string) script {
	a := writerAuthor{author: &author{Rand: rand.New(rand.NewPCG(seed, 1)), without: without}}
	a.say("cluster", a.maybe(2, "locks"), a.maybe(3, "chain"), a.maybe(3, "lag=10ms"), a.maybe(2, "events=20ms"), a.maybe(2, "yield=20"))
	a.nodes = []string{"A", "B", "C"}[:pick(a.author, 2, 2, 3)]
	for _, name := range a.nodes {
		a.say("node", name, a.maybe(2, "reuses"), a.maybe(2, "tick=4ms"), a.maybe(4, "slow=5ms"))
	}
	layout := pick(a.author, "mixed", "mixed", "mixed", "mixed", "site", "site", "repo", "packed")
	a.dirs = layoutDirs[layout]
	a.say("writer A B", layout)
	frequent := []string{"edit", "delete", "commit", "gc", "switch", "insert"}
	a.verbs = slices.Concat(frequent, frequent, slices.Sorted(maps.Keys(workflows)))
	for range 1 + a.IntN(3) {
		if a.oneIn(4) && a.allows("keep") {
			a.putBack()
		}
		for range 1 + a.IntN(2) {
			a.interrupt()
			a.work()
		}
		a.say("agree")
	}
	return script{seed, a.lines}
}

// interrupt mostly stops a daemon: for a moment, or for all the work that follows.
func (a writerAuthor) interrupt() {
	if disruption := pick(a.author, "stop", "stop", "stop", "kill", "cut", ""); disruption != "" && a.allows(disruption) {
		a.say(pick(a.author, "A", pick(a.author, a.nodes...))+":", disruption, pick(a.author, "300ms", "2s", "15s", "15s"))
		a.say("sleep", pick(a.author, "1ms", "200ms"))
	}
}

func (a writerAuthor) work() {
	for range 1 + a.IntN(4) {
		name := pick(a.author, a.verbs...)
		if dirs := a.dirs[workflows[name].on]; len(dirs) > 0 && a.allows(name) {
			a.say("work", name, pick(a.author, dirs...))
			a.say("sleep", pick(a.author, "5ms", "50ms", "300ms", "2s"))
		}
	}
}

// putBack copies a directory, syncs newer versions of its files, and then returns to the copy.
func (a writerAuthor) putBack() {
	dir := pick(a.author, a.dirs[anyDir]...)
	a.say("work keep", dir)
	switch dir {
	case "repo":
		a.say("work sed repo/src")
		a.say("work commit repo")
	case "data":
		a.say("work insert data")
	default:
		a.say("work", pick(a.author, "sed", "edit-all"), dir)
	}
	a.work()
	a.say("agree")
	a.interrupt()
	a.say("work", pick(a.author, "copy-back", "unpack-back", "move-back"), dir)
}
