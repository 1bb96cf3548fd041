package sim

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
)

// No change waits for unrelated work. Each ordinary action runs beside each background on each route, in a cluster of
// its own, so that no action can end or prolong the wait of another.
//
// The files of the actions have a few bytes, and the new files of the backgrounds have at least 20 kB. With closer
// sizes a deletion would wait by design, because the new file could be its replacement.

// An ordinaryAction is something that a user does in the directory "work", which has the files f0 and f1.
type ordinaryAction struct {
	name    string
	prepare func(*shell) // runs before the first sync; may be nil
	do      func(*shell)
}

var ordinaryActions = []ordinaryAction{
	{"save", nil, func(sh *shell) { sh.edit("f0") }},
	{"save-by-rename", nil, func(sh *shell) { sh.write("f0.new", "new\n"); sh.pause(time.Second); sh.move("f0.new", "f0") }},
	{"new-file", nil, func(sh *shell) { sh.write("new.jpg", strings.Repeat("\x00jpg", 2250)) }},
	{"new-directory", nil, func(sh *shell) { sh.fill("new", 3) }},
	{"delete", nil, func(sh *shell) { sh.remove("f0") }},
	{"delete-directory", func(sh *shell) { sh.fill("old", 3) }, func(sh *shell) { sh.remove("old") }},
	{"rename", nil, func(sh *shell) { sh.move("f0", "renamed") }},
	{"file-away", nil, func(sh *shell) { sh.move("f0", "done/f0") }},
	{"swap-link", func(sh *shell) { sh.symlink("f0", "current") },
		func(sh *shell) { sh.symlink("f1", "next"); sh.pause(time.Second); sh.move("next", "current") }},
	{"commit", func(sh *shell) { sh.gitInit("repo", 3) },
		func(sh *shell) { sh.edit("repo/src/f0"); sh.gitCommitWithEditor("repo", time.Second) }},
	{"switch-branch", func(sh *shell) { sh.gitInit("repo", 3); sh.write("repo/src/only-main", "x\n"); sh.gitCommit("repo") },
		func(sh *shell) { sh.gitSwitch("repo") }},
	{"database-row", func(sh *shell) { sh.write("app.db", sh.databasePages()) },
		func(sh *shell) { sh.transact("app.db", "-journal") }},
}

// A background is work that goes on in the directory "other", which has the file "letter". Its changes are made at A.
// The strings are lines of a feature script, in which $last stands for the node that is farthest from A.
type background struct {
	name    string
	prepare string // is played before the first sync
	start   string
	repeat  func(*cluster) // starts what goes on until the end of the run; may be nil
	ongoing string         // must hold when the action has arrived, or the row would prove nothing
	arrival arrival        // the background's own progress, if it can make any
}

// An arrival says that each peer has a text in a file, so long after the start of a background.
type arrival struct {
	path, text string
	within     time.Duration
}

var backgrounds = []background{
	{name: "nothing"},
	// A film with less than about 2 MiB left would be fetched as an edit, and not as bulk work.
	{name: "film", start: "$last: max-recv 100000\nA: noise other/film 4500000",
		ongoing: "$last: now files !other/film=* ...", arrival: arrival{"other/film", "", 48 * time.Second}},
	// A song is fetched as an edit, so it may use all block streams at once.
	{name: "song", start: "$last: max-recv 100000\nA: noise other/song 2000000",
		ongoing: "$last: now files !other/song=* ...", arrival: arrival{"other/song", "", 23 * time.Second}},
	{name: "metered", start: "$last: metered true\nA: noise other/film 10500000",
		ongoing: "$last: now problems other/film=*metered*\n$last: metered false"},
	{name: "download", start: "A: open-empty other/film.part", repeat: every(300*time.Millisecond, "A: print ~x^10000"),
		ongoing: "B: now files !other/film.part=* ..."},
	{name: "import", repeat: every(100*time.Millisecond, "A: noise other/card/$n.jpg 20000"),
		arrival: arrival{"other/card/10.jpg", "", 12 * time.Second}},
	{name: "log", start: "A: write other/log=earlier|^80000", repeat: every(50*time.Millisecond, "A: append other/log request-$n|"),
		arrival: arrival{"other/log", "request-90\n", 8 * time.Second}},
	{name: "database", repeat: commitRows("other/app.db", 300*time.Millisecond),
		arrival: arrival{"other/app.db-wal", "row-15", 6 * time.Second}},
	{name: "open-document", start: "B: open other/letter\nsleep 1s\nA: write other/letter=second",
		ongoing: "B: now problems other/letter=in_use*"},
	{name: "lock", start: "B: lock other/\nA: noise other/photo.jpg 20000",
		ongoing: "A: now problems other/photo.jpg=*holds_a_lock*"},
	// A deletion that follows a burst within ten seconds counts as a part of it.
	{name: "held-deletion", prepare: "A: write other/many/{0..109}=old", start: "A: rm other/many\nsleep 10s",
		ongoing: "A: now held other/many/0=deleted ..."},
}

// A route is a chain of nodes, and the one at which the action is taken.
type route struct {
	name  string
	nodes []string
	actor string
}

var routes = []route{
	{"along", []string{"A", "B"}, "A"},
	{"against", []string{"A", "B"}, "B"},
	{"chain", []string{"A", "B", "C"}, "A"},
}

// backgroundLead is how long a background runs before the action begins.
const backgroundLead = 4 * time.Second

func TestNoChangeWaitsForUnrelatedWork(t *testing.T) {
	seed := level.Seed(t)
	for _, b := range backgrounds {
		t.Run(b.name, func(t *testing.T) {
			for _, a := range ordinaryActions {
				for _, r := range routes {
					t.Run(a.name+"/"+r.name, func(t *testing.T) {
						report(t, simulate(t, seed, *simLogs, func(c *cluster) { c.actBeside(a, b, r) }))
					})
				}
			}
		})
	}
}

// actBeside takes an action while a background goes on, and checks the progress of both.
func (c *cluster) actBeside(a ordinaryAction, b background, r route) {
	play := func(lines string) {
		if lines != "" {
			c.playFeature(strings.ReplaceAll(lines, "$last", r.nodes[len(r.nodes)-1]))
		}
	}
	play("cluster locks locker chain\nnode " + strings.Join(r.nodes, "\nnode ") + "\nA: write other/letter=first work/f{0,1}=text|")
	play(b.prepare)
	sh := newShell(c.node("A").abs("work"))
	if a.prepare != nil {
		a.prepare(sh)
	}
	play("rest")

	begun := time.Now()
	play(b.start)
	if b.repeat != nil {
		b.repeat(c)
	}
	time.Sleep(backgroundLead)

	sh.dir, sh.pause = c.node(r.actor).abs("work"), time.Sleep
	before := list(sh.dir)
	c.note("%s: %s begins", r.actor, a.name)
	a.do(sh)
	c.note("%s: %s ends", r.actor, a.name)
	c.must(sh.err)
	want := list(sh.dir)
	if len(want.differences(before)) == 0 {
		c.fail("script", "the action has changed nothing")
	}
	time.Sleep(arriveWithin)
	c.checkWork("late", fmt.Sprint(arriveWithin, " after the action"), want)
	play(b.ongoing)

	c.checkArrival(b.arrival, begun)
	if len(c.Faults) == 0 {
		c.checkWork("wrong", "at the end", want)
	}
	for _, n := range c.nodes {
		for _, path := range newShell(n.dir).files("other") {
			if conflictTag.MatchString(path) {
				c.fail("wrong", "%s has the conflict copy %s", n.name, path)
			}
		}
	}
}

// checkWork compares the directory "work" of each node with what the user has left there.
func (c *cluster) checkWork(kind, when string, want listing) {
	for _, n := range c.nodes {
		got := list(n.abs("work"))
		if paths := got.differences(want); len(paths) > 0 {
			c.fail(kind, "%s, %s has %v at work/%s, want %v", when, n.name, got[paths[0]], paths[0], want[paths[0]])
		}
	}
}

// checkArrival waits until the progress of a background is due, and looks for it at each peer.
func (c *cluster) checkArrival(a arrival, begun time.Time) {
	if a.path == "" {
		return
	}
	time.Sleep(time.Until(begun.Add(a.within)))
	for _, n := range c.nodes[1:] {
		if got := n.read(a.path); got == "" {
			c.fail("late", "%v after the background began, %s does not have %s", a.within, n.name, a.path)
		} else if !strings.Contains(got, a.text) {
			c.fail("late", "%v after the background began, %s does not have %q in %s", a.within, n.name, a.text, a.path)
		}
	}
}

// every returns a function that plays a line again and again. In the line, $n is the number of earlier times.
func every(interval time.Duration, line string) func(*cluster) {
	return func(c *cluster) {
		c.repeat(interval, func(i int) { c.play(strings.ReplaceAll(line, "$n", strconv.Itoa(i))) })
	}
}

// commitRows returns a function that creates a database at A, keeps it open, and commits the rows "row-0" and so on.
func commitRows(path string, interval time.Duration) func(*cluster) {
	return func(c *cluster) {
		path := c.node("A").abs(path)
		c.must(os.WriteFile(path, newDatabase(), 0o644))
		db, err := connect(path)
		if c.must(err); err == nil {
			c.repeat(interval, func(i int) { c.must(db.insert(i, fmt.Sprint("row-", i))) })
		}
	}
}

// repeat calls f beside the script, until the run ends.
func (c *cluster) repeat(interval time.Duration, f func(i int)) {
	c.running.Go(func() {
		for i := 0; c.ctx.Err() == nil; i++ {
			f(i)
			sleep(c.ctx.Done(), interval)
		}
	})
}
