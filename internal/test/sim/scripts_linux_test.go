package sim

import (
	"flag"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/test/level"
)

var simScriptSeeds = flag.Int("sim-script-seeds", 1, "run the script of -sim-script with so many seeds, counted from its own")

// The gate and the searches run a script of testdata with so many seeds. A change of the product changes the course of
// each.
const (
	scriptSeeds = 2
	soakSeeds   = 20
)

// TestScripts runs a sample of the scripts in testdata.
func TestScripts(t *testing.T) {
	if *simScript != "" {
		eachScript(t, *simScript, countFailingSeeds)
		return
	}
	runScripts(t, "testdata/"+quickSample+".txt", 0, 1)
}

func TestScriptsWithMoreSeeds(t *testing.T) {
	level.E2E(t)
	runScripts(t, "testdata/*.txt", 0, scriptSeeds)
}

func TestScriptsWithManySeeds(t *testing.T) {
	level.Soak(t)
	runScripts(t, "testdata/*.txt", scriptSeeds, soakSeeds)
	runFeatures(t, "*", 1, 6, math.MaxInt)
}

// knownFaultSeeds is how many seeds a script in testdata/failing gets to show its fault.
const knownFaultSeeds = 400

// TestKnownFaults reports the scripts in testdata/failing that no longer fail.
func TestKnownFaults(t *testing.T) {
	level.Soak(t)
	const pattern = "testdata/failing/*.txt"
	if files, _ := filepath.Glob(pattern); len(files) == 0 {
		return
	}
	eachScript(t, pattern, func(t *testing.T, s script) {
		for range knownFaultSeeds {
			if out := (order{Script: s}).run(t); len(out.Faults) > 0 {
				t.Logf("the seed %d still fails: %v", s.Seed, out.Faults[0])
				return
			}
			s.Seed++
		}
		t.Errorf("none of %d seeds fails: move the script to testdata", knownFaultSeeds)
	})
}

// quickSample matches the files of scripts that run with -tags slow. The gate runs all.
const quickSample = "[a-c]*"

// runScripts runs each script with a range of seeds, counted from its own.
func runScripts(t *testing.T, pattern string, from, to uint64) {
	eachScript(t, pattern, func(t *testing.T, s script) {
		end := s.Seed + to
		for s.Seed += from; s.Seed < end; s.Seed++ {
			if report(t, order{s, *simLogs}.run(t)); t.Failed() {
				t.Fatalf("with the seed %d", s.Seed)
			}
		}
	})
}

// countFailingSeeds runs a script with as many seeds as -sim-script-seeds says, and names each that fails.
func countFailingSeeds(t *testing.T, s script) {
	failed, most := 0, uint64(0)
	for range *simScriptSeeds {
		out := order{s, *simLogs}.run(t)
		most = max(most, out.Traffic.Messages)
		if report(t, out); len(out.Faults) > 0 {
			t.Logf("the seed %d fails", s.Seed)
			failed++
		}
		s.Seed++
	}
	t.Logf("%d of %d seeds fail; a run needed at most %d messages", failed, *simScriptSeeds, most)
}

// eachScript runs a subtest for each file that matches a pattern.
func eachScript(t *testing.T, pattern string, test func(*testing.T, script)) {
	files, err := filepath.Glob(pattern)
	if len(files) == 0 {
		t.Fatalf("no file matches %s (%v)", pattern, err)
	}
	for _, name := range files {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			s, err := parseScript(string(text))
			if err != nil {
				t.Fatal(err)
			}
			test(t, s)
		})
	}
}
