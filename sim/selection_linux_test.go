package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"resonate/internal/level"
)

func TestSelectingLosesNothing(t *testing.T) { selectAtRandom(t, 95, 5) }

func TestSelectingLosesNothingEver(t *testing.T) {
	level.Soak(t)
	selectAtRandom(t, level.Seed(t), 300)
}

// selectAtRandom lets three users select, unselect, write and rename while their machines fail. Nobody deletes. So when
// all select everything in the end, each folder must have every content.
func selectAtRandom(t *testing.T, first, runs uint64) {
	for seed := first; seed < first+runs; seed++ {
		lines, contents := drawSelections(rand.New(rand.NewPCG(seed, 0)))
		report(t, simulate(t, seed, *simLogs, func(c *cluster) {
			c.playFeature("cluster locks\nnode A\nnode B\nnode C\nA: write a/1=a1 a/2=a2 a/s/1=s1 a/t/1=t1 b/1=b1\nrest\nA,B,C: sync")
			c.playFeature(strings.Join(lines, "\n"))
			c.playFeature("sleep 1m\nA,B,C: select-all\nsleep 1m\nrest\nA,B,C: files " + strings.Join(contents, " ") + " ...")
		}))
		if t.Failed() {
			t.Fatalf("with the seed %d:\n%s", seed, strings.Join(lines, "\n"))
		}
	}
}

// drawSelections returns the lines of a feature script, and a check for each content.
func drawSelections(random *rand.Rand) (lines, contents []string) {
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	contents = []string{"*=a1", "*=a2", "*=s1", "*=t1", "*=b1"}
	dirs := []string{"a", "a/s", "a/t", "b"}
	for i := range 14 {
		node, dir := pick("A", "B", "C"), pick(dirs...)
		switch random.IntN(10) {
		case 0, 1, 2, 3, 4:
			lines = append(lines, fmt.Sprintf("%s: %s %s -> *", node, pick("select", "select-remove", "select-remove", "select-add"), dir))
		case 5:
			lines = append(lines, fmt.Sprintf("%s: write %s/n%d=w%d", node, dir, i, i), node+": sync")
			contents = append(contents, fmt.Sprint("*=w", i))
		case 6:
			to := fmt.Sprint("m", i)
			lines, dirs = append(lines, fmt.Sprintf("%s: move %s %s -> *", node, dir, to), node+": sync"), append(slices.Clip(dirs), to)
		default:
			lines = append(lines, fmt.Sprintf("%s: %s %s", node, pick("kill", "power", "cut", "stop"), pick("100ms", "2s", "20s")))
		}
		lines = append(lines, "sleep "+pick("0s", "2ms", "100ms", "520ms", "3s"))
	}
	return lines, contents
}
