package sim

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/test/level"
)

var (
	simRuns        = flag.Uint64("sim-runs", 30, "simulate so many clusters")
	simTime        = flag.Duration("sim-time", 0, "simulate clusters for so long, however many they are")
	simSeed        = flag.Uint64("sim-seed", 1, "the seed of the first cluster")
	simWorkers     = flag.Int("sim-workers", 1, "simulate in so many processes at once; 0: in this one, for a profile")
	simWithout     = flag.String("sim-without", "", "leave these verbs, options and plots out of scripts, with commas between them")
	simShrink      = flag.Duration("sim-shrink", 5*time.Second, "look so long for a shorter script of each seed that fails")
	simFaults      = flag.Int("sim-faults", 3, "stop when so many seeds have failed")
	simScript      = flag.String("sim-script", "", "have TestScripts run this file alone")
	simLazy        = flag.Bool("sim-lazy", false, "draw clusters in which some nodes have files on demand")
	simNoShortcuts = flag.Bool("sim-no-shortcuts", false, "nodes handle each path by itself")
	simLogs        = flag.Bool("sim-logs", false, "print the steps of a run and the logs of its nodes")
)

// A drawer returns the script of a seed, without some verbs, options and plots.
type drawer func(seed uint64, without []string) script

// A search runs the scripts of seed after seed.
type search struct {
	mu             sync.Mutex
	next           uint64
	runs           uint64
	timed          uint64 // runs in which a change was held to the rule of time
	faults         int
	steps, excused int                // see outcome
	most           traffic            // of a run
	busiest        uint64             // the seed with the most messages
	draw           drawer             // nil: that of TestRandomClusters
	more           func(*search) bool // whether to go on; called with mu held
}

// run has a worker take seeds until the search is over, and calls found for each seed that fails.
func (s *search) run(w *worker, found func(script, fault)) {
	defer w.stop()
	for {
		s.mu.Lock()
		seed, more := s.next, s.more(s)
		if more {
			s.next++
			s.runs++
		}
		s.mu.Unlock()
		if !more {
			return
		}
		drawn := draw(seed, strings.Split(*simWithout, ","))
		if s.draw != nil {
			drawn = s.draw(seed, strings.Split(*simWithout, ","))
		} else if *simLazy {
			drawn = drawLazy(seed, strings.Split(*simWithout, ","))
		}
		out := w.run(order{drawn, *simLogs})
		if *simLogs {
			fmt.Printf("%s\n%s", drawn, out.Log)
		}
		s.mu.Lock()
		s.timed += uint64(min(out.Timed, 1))
		s.steps, s.excused = s.steps+out.Steps, s.excused+out.Excused
		if s.most.Bytes = max(s.most.Bytes, out.Traffic.Bytes); out.Traffic.Messages > s.most.Messages {
			s.most.Messages, s.busiest = out.Traffic.Messages, seed
		}
		s.mu.Unlock()
		if faults := out.Faults; len(faults) > 0 {
			s.mu.Lock()
			s.faults++
			s.mu.Unlock()
			drawn.Lines = drawn.Lines[:min(cmp.Or(out.Played, len(drawn.Lines)), len(drawn.Lines))]
			found(drawn, faults[0])
		}
	}
}

// TestRandomClusters draws a script for each seed and runs it. It prints each that fails, as short as it gets.
func TestRandomClusters(t *testing.T) {
	if os.Getenv(workerVariable) != "" {
		serveOrders(t)
	}
	if s := searchSeeds(t, nil, runsOr(10)); s.runs >= 100 && s.timed < s.runs/4 && !*simLazy {
		t.Errorf("%d of %d runs have a change without a fault before it: too few for the rule of time", s.timed, s.runs)
	}
}

// runsOr returns -sim-runs, or the few runs that a search has without that flag.
func runsOr(runs uint64) uint64 {
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "sim-runs" {
			runs = *simRuns
		}
	})
	return runs
}

// searchSeeds runs so many seeds, or as the other flags say.
func searchSeeds(t *testing.T, draw drawer, runs uint64) *search {
	begun := time.Now()
	s := &search{next: *simSeed, draw: draw, more: func(s *search) bool {
		return s.faults < *simFaults && (*simTime == 0 && s.runs < runs || time.Since(begun) < *simTime)
	}}
	var workers sync.WaitGroup
	var spent atomic.Int64
	for range max(*simWorkers, 1) {
		w := new(worker)
		if *simWorkers == 0 {
			w.here = t
		}
		workers.Go(func() {
			s.run(w, func(drawn script, f fault) {
				short := shrinker{w, w.spent + *simShrink, drawn, f}
				short.shrink()
				t.Fail()
				comment := strings.ReplaceAll(short.fault.String(), "\n", "\n# ")
				fmt.Printf("# Seed %d fails.\n# %s\n%s\n", drawn.Seed, comment, short.script)
			})
			spent.Add(int64(w.spent))
		})
	}
	workers.Wait()
	t.Logf("%d runs from seed %d: %d failed, %d were timed; %.1f s, and %.1f s of a processor",
		s.runs, *simSeed, s.faults, s.timed, time.Since(begun).Seconds(), time.Duration(spent.Load()).Seconds())
	t.Logf("%d of %d steps of users (%d%%) were excused from the mirror", s.excused, s.steps, 100*s.excused/max(s.steps, 1))
	t.Logf("a run needed at most %d messages (seed %d), and at most %d KiB", s.most.Messages, s.busiest, s.most.Bytes>>10)
	return s
}

// TestOneSeedOneRun runs -sim-runs seeds in two processes, in opposite orders. So each seed follows other
// runs in each, and the first and the last follow none in one of them.
func TestOneSeedOneRun(t *testing.T) {
	level.E2E(t)
	seeds := int(*simRuns)
	var forth, back worker
	defer forth.stop()
	defer back.stop()
	logs := make([]string, seeds)
	for i := range logs {
		logs[i] = forth.run(order{draw(*simSeed+uint64(i), nil), true}).Log
	}
	for i := seeds - 1; i >= 0; i-- {
		seed := *simSeed + uint64(i)
		again := back.run(order{draw(seed, nil), true}).Log
		if !strings.Contains(again, "msg=") {
			t.Errorf("seed %d: the log has no line of a node:\n%s", seed, firstLines(again, 10))
		} else if again != logs[i] {
			at := 0
			for at < min(len(again), len(logs[i])) && again[at] == logs[i][at] {
				at++
			}
			at = strings.LastIndex(again[:at], "\n") + 1
			t.Errorf("seed %d: the logs part at\n%s\nand\n%s", seed, firstLines(logs[i][at:], 2), firstLines(again[at:], 2))
		}
	}
}
