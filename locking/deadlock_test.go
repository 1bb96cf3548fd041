package locking

import (
	"testing"
	"time"
)

// A waitingProgram is a program of a node that holds some files, and waits for one.
type waitingProgram struct {
	node  int
	wants string
	keeps []string
}

// reportStuck has the programs repeat their messages, each beginning after the one before it. It returns the numbers of
// those that are refused, which then stop.
func (q *manualWorld) reportStuck(programs ...waitingProgram) (refused []int) {
	over := make(map[int]bool)
	for round := range len(programs) + 3 {
		for i, p := range programs[:min(round+1, len(programs))] {
			if over[i] {
				continue
			}
			m := &WaitReport{Wait: id(900 + i), Wants: onePath(p.wants)}
			for _, path := range p.keeps {
				m.Keeps = append(m.Keeps, onePath(path))
			}
			q.nodes[p.node].holder.ReportWait(m)
			q.nodes[p.node].flush()
			q.run(50 * time.Millisecond)
			if e := q.take(p.node, Refusal); e != nil && e.Request == m.Wait && e.By == Deadlock {
				over[i], refused = true, append(refused, i)
			}
		}
		q.run(StuckInterval)
	}
	return refused
}

func (q *manualWorld) lockAsProgram(n int, path string) {
	q.lock(n, &Acquire{Scopes: []Scope{onePath(path)}, Delegation: true, Why: WhyProgram})
	q.mustTake(n, Got)
}

func TestDeadlockOfProgramsIsRefused(t *testing.T) {
	x, y, z := []string{"x"}, []string{"y"}, []string{"z"}
	for _, c := range []struct {
		name     string
		programs []waitingProgram
		refused  int // -1: none
	}{
		{"two nodes", []waitingProgram{{0, "y", x}, {1, "x", y}}, 1},
		{"three nodes", []waitingProgram{{0, "y", x}, {2, "x", z}, {1, "z", y}}, 2},
		{"a chain", []waitingProgram{{0, "y", x}, {1, "z", y}}, -1},
		{"the holder is another program of the waiting node", []waitingProgram{{0, "y", []string{"w"}}, {1, "x", y}}, -1},
		{"a later program waits for the circle", []waitingProgram{{0, "y", x}, {2, "x", z}, {1, "x", y}}, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			q := newManualWorld(t)
			q.lockAsProgram(0, "w")
			for n, path := range []string{"x", "y", "z"} {
				q.lockAsProgram(n, path)
			}
			for _, p := range c.programs {
				q.ask(p.node, p.wants)
			}
			got := q.reportStuck(c.programs...)
			if c.refused < 0 && len(got) > 0 || c.refused >= 0 && (len(got) != 1 || got[0] != c.refused) {
				t.Errorf("refused the programs %v, want %d", got, c.refused)
			}
		})
	}
}

func TestEndedWaitCausesNoDeadlock(t *testing.T) {
	q := newManualWorld(t)
	q.lockAsProgram(0, "x")
	q.lockAsProgram(1, "y")
	q.ask(0, "y") // another program goes on waiting
	q.ask(1, "x")
	q.reportStuck(waitingProgram{0, "y", []string{"x"}})
	if got := q.reportStuck(waitingProgram{1, "x", []string{"y"}}); len(got) > 0 {
		t.Errorf("refused the programs %v, want none", got)
	}
}

func TestCycleThroughAQueueRefusesNoProgram(t *testing.T) {
	q := newManualWorld(t)
	file := []Scope{onePath("x")}
	q.lock(0, SharedByProgram(file, "a"))
	q.lockAsProgram(1, "y")
	q.ask(2, "x")
	reader := q.lock(1, SharedByProgram(file, "b"))
	q.ask(0, "y")
	got := q.reportStuck(waitingProgram{0, "y", []string{"x"}}, waitingProgram{1, "x", []string{"y"}})
	if len(got) > 0 || !q.valid(1, reader) {
		t.Errorf("refused the programs %v, shared lock granted: %v; want none, and true", got, q.valid(1, reader))
	}
}
