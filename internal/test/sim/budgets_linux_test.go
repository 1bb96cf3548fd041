package sim

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"resonate/internal/test/level"
)

// fileBudgets has what two nodes spend on each file of everydayScenes. The allocations include those of the simulated
// kernel. Lower a figure when the product has become cheaper: go test -v prints the table.
var fileBudgets = map[string]struct{ calls, allocations float64 }{
	"copied":            {33.6, 181},
	"chmod":             {43.9, 188},
	"a third rewritten": {34.5, 163},
	"delivered":         {31.0, 209},
	"renamed":           {51.9, 627},
	"directories":       {84.6, 335},
}

const (
	budgetFiles  = 1000
	budgetSeeds  = 3 // the median counts: a change of the code gives each seed another course
	budgetMargin = 1.1
)

// everydayScenes change many files while both daemons run.
var everydayScenes = []growthScene{
	{"copied", "", eachFile(func(g *growthTree, i int) { g.write(g.path("tree", i), textOf(i)) })},
	{"chmod", "", eachFile(func(g *growthTree, i int) { g.c.must(os.Chmod(g.abs(g.path("tree", i)), 0o664)) })},
	{"a third rewritten", "", eachFile(func(g *growthTree, i int) { // as by sed -i; more would need approval
		if path := g.path("tree", i); i%3 == 0 {
			g.write(path+".sed", "// edited\n"+textOf(i))
			g.rename(path+".sed", path)
		}
	})},
	{"delivered", "", eachFile(func(g *growthTree, i int) { // as to a maildir
		g.write(fmt.Sprint("tmp/", i), "Subject: "+textOf(i))
		g.rename(fmt.Sprint("tmp/", i), fmt.Sprint("new/", i))
	})},
	{"renamed", "", eachFile(func(g *growthTree, i int) { g.rename(fmt.Sprint("new/", i), fmt.Sprint("cur/", i, ":2,S")) })},
	{"directories", "", eachFile(func(g *growthTree, i int) {
		dir := fmt.Sprintf("%d/%d", i/50, i)
		if g.c.must(os.MkdirAll(g.abs(dir), 0o755)); i%2 == 1 {
			g.write(dir+"/f", textOf(i))
		}
	})},
}

func textOf(i int) string { return fmt.Sprintf("the text of file %05d\nhas two lines\n", i) }

// eachFile returns a change that a program makes to one file after the other.
func eachFile(change func(g *growthTree, i int)) func(*growthTree) {
	return func(g *growthTree) {
		for i := range g.files {
			change(g, i)
			time.Sleep(20 * time.Microsecond)
		}
	}
}

// TestWorkPerFileStaysInBudget counts in simulated time, so the load of the machine changes nothing.
func TestWorkPerFileStaysInBudget(t *testing.T) {
	level.E2E(t)
	var runs [][][]workCount
	for seed := range uint64(budgetSeeds) {
		runs = append(runs, workOfScenes(t, everydayScenes, seed+1, budgetFiles))
	}
	for i, scene := range everydayScenes {
		perFile := func(what string) float64 {
			var counts []int
			for _, run := range runs {
				counts = append(counts, run[i][slices.IndexFunc(run[i], func(w workCount) bool { return w.what == what })].n)
			}
			slices.Sort(counts)
			return float64(counts[budgetSeeds/2]) / budgetFiles
		}
		calls, allocations, budget := perFile("system calls"), perFile("allocations"), fileBudgets[scene.name]
		t.Logf("%q: {%.1f, %.0f},", scene.name, calls, allocations)
		if calls > budgetMargin*budget.calls || allocations > budgetMargin*budget.allocations {
			t.Errorf("%s: a file takes %.1f system calls and %.0f allocations, want at most a tenth above %v and %v",
				scene.name, calls, allocations, budget.calls, budget.allocations)
		}
	}
}
