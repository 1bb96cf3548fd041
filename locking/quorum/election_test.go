package quorum

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A node helps one at a time to lead, and for no longer than it said.
func TestBallotSupportsOneCandidateAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b ballot
		step := func(who NodeID, d time.Duration, want bool) {
			t.Helper()
			if got := b.take(who, d); got != want {
				t.Errorf("%s is helped: got %v, want %v", who, got, want)
			}
		}
		step("a", 10*time.Second, true)
		step("b", time.Second, false)
		step("a", time.Second, true) // takes nothing from what it has
		time.Sleep(9 * time.Second)
		step("b", time.Second, false)
		time.Sleep(time.Second)
		step("b", time.Second, true)
		step("a", time.Second, false)
	})
}

// TestLongerLogAdoptsTheTerm has a candidate with a later term and a shorter log ask the only other voter that runs.
// With its old term, that voter could not win either.
func TestLongerLogAdoptsTheTerm(t *testing.T) {
	simulated(t, []NodeID{"a", "b", "c"}, func(t *testing.T, n *testNet) {
		n.cluster("a", "b", "c")
		b, log := n.nodes["b"].current.Load(), n.nodes["c"].current.Load().log
		n.kill("a")
		n.kill("c")
		wait(t, func() error {
			if b.leader() != "" {
				return errors.New("b has a leader")
			}
			return nil
		})
		later := b.term() + 5
		got, err := b.transport.answer(&caller{id: "c", log: log}, &request{kind: kindPreVote, term: later + 1, index: 1, logTerm: 1})
		if err != nil || got.granted || b.term() != later {
			t.Errorf("the answer is %+v, %v, and the term is %d; want a refusal, and the term %d", got, err, b.term(), later)
		}
	})
}
