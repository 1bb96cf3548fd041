package sim

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/sim/lockstep"
	"resonate/internal/test/sim/loops"
)

// moduleRoot is the directory of go.mod.
const moduleRoot = "../../.."

var simFiles = flag.Int("sim-files", 500, "the smaller number of files of TestWorkGrowsLinearly")

// With growthFactor times the files, a count may be growthLimit times as high. A quadratic one is 16 times as high.
const (
	growthFactor = 4
	growthLimit  = 6
)

// growthSeeds is with how many seeds in a row a count has to exceed that. The two runs of one seed may take different
// courses, of which one is much cheaper.
const growthSeeds = 6

// countingVariable is set for the process that has the loop counters.
const countingVariable = "RESONATE_SIM_COUNTING"

// TestWorkGrowsLinearly plays scenes at two sizes, in a build that counts each loop's iterations.
func TestWorkGrowsLinearly(t *testing.T) {
	level.E2E(t)
	if os.Getenv(countingVariable) == "" {
		rerunWithCounters(t)
		return
	}
	found := excessiveGrowth(t, *simSeed)
	for i := uint64(1); i < growthSeeds && len(found) > 0; i++ {
		again := excessiveGrowth(t, *simSeed+i)
		maps.DeleteFunc(found, func(name, _ string) bool { return again[name] == "" })
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		t.Errorf("more than linear with each of %d seeds: %s: %s", growthSeeds, name, found[name])
	}
}

// excessiveGrowth returns the figures of the counts that grow too fast with one seed, by scene and name.
func excessiveGrowth(t *testing.T, seed uint64) map[string]string {
	found, exempt := make(map[string]string), readExemptions(t)
	few, many := *simFiles, *simFiles*growthFactor
	work := func(files int) [][]workCount {
		return append(workOfScenes(t, catchUpScenes, seed, files), workOfScenes(t, everydayScenes, seed, files)...)
	}
	small, large := work(few), work(many)
	for i, scene := range slices.Concat(catchUpScenes, everydayScenes) {
		for k, after := range large[i] {
			before, name := small[i][k], scene.name+": "+after.what
			figures := fmt.Sprintf("%d with %d files, %d with %d", before.n, few, after.n, many)
			if after.n > growthLimit*before.n+after.slack*many && !exempt(name) {
				found[name] = figures
				t.Logf("seed %d: too steep: %s: %s", seed, name, figures)
			} else if isTotal := k >= len(loops.Places); isTotal {
				t.Logf("seed %d: %s: %s", seed, name, figures)
			}
		}
	}
	return found
}

// readExemptions returns a function that reports whether a count may grow faster.
func readExemptions(t *testing.T) func(string) bool {
	text, err := os.ReadFile("testdata/growth")
	if err != nil {
		t.Fatal(err)
	}
	patterns := strings.Split(string(text), "\n") // a comment matches no count
	return func(count string) bool {
		return slices.ContainsFunc(patterns, func(pattern string) bool { return matches(pattern, count) })
	}
}

func rerunWithCounters(t *testing.T) {
	root, err := filepath.Abs(moduleRoot)
	if err != nil {
		t.Fatal(err)
	}
	sources, err := lockstep.CountLoops(root, "resonate/internal/engine/replica", "resonate/locking/lockservice")
	if err != nil {
		t.Fatal(err)
	}
	binary, err := lockstep.Build(t.TempDir(), sources)
	if err != nil {
		t.Fatal(err)
	}
	cmd := lockstep.Command(binary, "-test.v", "-test.run=^"+t.Name()+"$",
		fmt.Sprint("-sim-files=", *simFiles), fmt.Sprint("-sim-seed=", *simSeed))
	cmd.Env = append(cmd.Env, countingVariable+"=1")
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Error(err)
	}
}

// A growthScene is a change on node A. The daemons in stopped do not run meanwhile. To stop both stands for a pass.
type growthScene struct {
	name, stopped string
	change        func(*growthTree)
}

// catchUpScenes are played in a row on one cluster.
var catchUpScenes = []growthScene{
	{"first pass", "AB", (*growthTree).create},
	{"pass, no change", "AB", func(*growthTree) {}},
	{"pass, a third edited", "AB", (*growthTree).editThird},
	{"pass, tree moved", "AB", (*growthTree).moveDeeper},
	{"away, a third edited", "B", (*growthTree).editThird},
	{"away, tree renamed", "B", func(g *growthTree) { g.moveTo("renamed") }},
	{"stopped, tree moved", "A", (*growthTree).moveDeeper},
	{"files moved one by one", "", (*growthTree).moveEach},
	{"away, a third deleted", "B", (*growthTree).deleteThird},
	{"joining with equal files", "", func(g *growthTree) { g.c.play("node C copy=A") }},
}

// A workCount is an amount of one kind of work.
type workCount struct {
	what  string
	n     int
	slack int // for each file: so much may depend on the order of events
}

// workOfScenes returns the counts of each scene.
func workOfScenes(t *testing.T, scenes []growthScene, seed uint64, files int) (work [][]workCount) {
	report(t, simulate(t, seed, false, func(c *cluster) {
		c.play("cluster locks", "node A", "node B", "agree")
		tree := &growthTree{node: c.nodes[0], top: "tree", files: files}
		for _, scene := range scenes {
			for _, name := range scene.stopped {
				n := c.node(string(name))
				n.off = true
				n.stop(0)
				c.await(n.name+" has stopped", func() bool { return n.daemon.killed })
			}
			work = append(work, c.workDuring(func() { scene.change(tree); c.catchUp() }))
			sameContent := func(a, b file) bool { return a.content == b.content }
			if !maps.EqualFunc(list(tree.dir), list(c.nodes[len(c.nodes)-1].dir), sameContent) {
				c.fail("unequal", "%s, with %d files", scene.name, files)
			}
		}
	}))
	if t.Failed() {
		t.FailNow()
	}
	return work
}

// catchUp lets the running daemons publish, starts the others, and waits until all have cleaned up.
func (c *cluster) catchUp() {
	time.Sleep(10 * time.Second)
	for _, n := range c.nodes {
		n.off = false
	}
	c.awaitSync()
	time.Sleep(10 * time.Second)
}

// workDuring counts the work of all nodes during f, which must stop no daemon.
func (c *cluster) workDuring(f func()) []workCount {
	before := c.workSoFar()
	f()
	work := c.workSoFar()
	for i := range work {
		work[i].n -= before[i].n
	}
	return work
}

// workSoFar returns a count for each loop, and then the totals.
func (c *cluster) workSoFar() []workCount {
	var calls, messages, sent int
	for _, n := range c.nodes {
		calls += n.calls
		messages += int(n.status().MessagesSent)
	}
	for _, w := range c.cables {
		sent += w.sent
	}
	each := make([]workCount, len(loops.Places))
	for i, place := range loops.Places {
		each[i] = workCount{place, loops.Counts[i], 30}
	}
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return slices.Concat(each, []workCount{
		{"system calls", calls, 20},
		{"messages", messages, 1},
		{"bytes sent", sent, 100},
		{"bytes allocated", int(memory.TotalAlloc), 10_000},
		{"allocations", int(memory.Mallocs), 100},
	})
}

// A growthTree has half of its files in one directory, and the others in many small ones.
type growthTree struct {
	*node
	top   string
	files int
}

func (g *growthTree) path(top string, i int) string {
	if i%2 == 0 {
		return fmt.Sprintf("%s/flat/f%05d", top, i)
	}
	return fmt.Sprintf("%s/d%04d/f%05d", top, i/10, i)
}

func (g *growthTree) create() {
	for i := range g.files {
		g.write(g.path(g.top, i), fmt.Sprintf("file %05d\n", i))
	}
}

func (g *growthTree) editThird() {
	for i := 0; i < g.files; i += 3 {
		path := g.path(g.top, i)
		g.write(path, g.read(path)+"edited\n")
	}
}

func (g *growthTree) deleteThird() {
	for i := 0; i < g.files; i += 3 {
		g.c.must(os.Remove(g.abs(g.path(g.top, i))))
	}
}

func (g *growthTree) moveDeeper() { g.moveTo("old-" + g.top + "/tree") }

func (g *growthTree) moveTo(top string) {
	g.rename(g.top, top)
	g.top = top
}

func (g *growthTree) moveEach() {
	const top = "sorted"
	for i := range g.files {
		g.rename(g.path(g.top, i), g.path(top, i))
		time.Sleep(20 * time.Microsecond)
	}
	g.top = top
}

func (g *growthTree) rename(from, to string) {
	g.c.must(os.MkdirAll(filepath.Dir(g.abs(to)), 0o755))
	g.c.must(os.Rename(g.abs(from), g.abs(to)))
}
