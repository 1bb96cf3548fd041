package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"resonate/internal/test/level"
)

// comeBack is how long a table may be without a leader while a majority runs.
const comeBack = 5 * time.Second

// simulated runs a test in simulated time, with nodes at the pace of the product.
func simulated(t *testing.T, names []NodeID, test func(*testing.T, *testNet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := newNet(t, names...)
		n.pace = lan
		for _, name := range names {
			n.kill(name)
			n.open(name)
		}
		test(t, n)
	})
}

// mustCommitSoon wants one of the nodes to commit a command in time.
func (n *testNet) mustCommitSoon(names ...NodeID) {
	n.t.Helper()
	began := time.Now()
	propose(n.t, n.leader(names...), "back")
	if took := time.Since(began); took > comeBack {
		n.t.Errorf("a command was taken in after %v, want at most %v", took, comeBack)
	}
}

// enrol has a node follow the leader's table, and returns the address of its log.
func (n *testNet) enrol(leader *testNode, name NodeID) raft.ServerAddress {
	n.t.Helper()
	s := leader.Status()
	if err := n.nodes[name].Follow(s.Table, s.Generation); err != nil {
		n.t.Fatal(err)
	}
	address, err := leader.current.Load().reach(n.t.Context(), name)
	if err != nil {
		n.t.Fatal(err)
	}
	return address
}

// A late heartbeat of the old leader comes while a voter writes the term of its election.
func TestALateHeartbeatDoesNotLowerTheTerm(t *testing.T) {
	simulated(t, []NodeID{"a", "b", "c"}, func(t *testing.T, n *testNet) {
		a := n.cluster("a", "b", "c")
		from, old := &caller{id: "a", log: a.current.Load().log}, a.Status().Term
		b := n.nodes["b"].current.Load()
		var writes atomic.Int32
		writing := make(chan struct{})
		n.setFault("b", func(op string) error { // each write of the term takes longer than the one before
			if op == "write term" {
				nth := writes.Add(1)
				if nth == 1 {
					close(writing)
				}
				pause(time.Duration(nth) * 10 * time.Millisecond)
			}
			return nil
		})
		n.nodes["c"].current.Load().transport.ballot.take("b", time.Minute) // so b is the candidate
		n.kill("a")
		<-writing
		n.partition([]NodeID{"b"}, []NodeID{"c"})
		if _, err := b.transport.handleAppend(from, &request{kind: kindAppend, term: old}); err != nil {
			t.Fatal(err)
		}
		pause(time.Second)
		if got := b.term(); got <= old {
			t.Errorf("the term is %d after an election in term %d", got, old+1)
		}
	})
}

// A voter ends after it has dropped an entry that was never committed, and before it has stored the leader's.
func TestTruncatedLogIsNotTakenForAnOldCopy(t *testing.T) {
	names := []NodeID{"a", "b", "c", "d", "e"}
	simulated(t, names, func(t *testing.T, n *testNet) {
		a := n.cluster(names...)
		n.partition(names[:2], names[2:])
		if _, _, err := a.Propose(t.Context(), []byte("never")); !errors.Is(err, errUnknown) {
			t.Fatalf("a command of a minority: got %v, want %v", err, errUnknown)
		}
		n.leader(names[2:]...)
		n.setFault("b", func(op string) error {
			if op == "append entries" {
				return errors.New("killed")
			}
			return nil
		})
		n.partition(names[:1], names[1:])
		wait(t, func() error {
			if n.nodes["b"].Status().Problem == nil {
				return errors.New("b has not tried to store the leader's entries")
			}
			return nil
		})
		n.kill("b")
		n.setFault("b", nil)
		was := n.nodes["b"].recorded(t).log
		n.partition(names[:2], names[2:])
		n.open("b")
		pause(comeBack) // a reports how far it has seen that log
		if n.nodes["b"].recorded(t).log != was {
			t.Error("b has given up its log")
		}
	})
}

// The leader dies when only one of the others has the entry that gives the third its vote.
func TestLeaderIsElectedIfOnlyOneLogHasTheNewVoter(t *testing.T) {
	for _, row := range []struct {
		name          string
		misses, knows NodeID
	}{{"unknown to the old voter", "b", "c"}, {"unknown to itself", "c", "b"}} {
		t.Run(row.name, func(t *testing.T) {
			simulated(t, []NodeID{"a", "b", "c"}, func(t *testing.T, n *testNet) {
				a := n.cluster("a", "b")
				i, address := a.current.Load(), n.enrol(a, "c")
				if err := i.addNonvoter(t.Context(), "c", address); err != nil {
					t.Fatal(err)
				}
				n.partition([]NodeID{row.misses})
				// Do not wait for the commit: Raft drops an answer of c that comes before it counts c as a voter, and
				// then commits only with the next entry.
				i.raft.AddVoter("c", address, 0, 0)
				wait(t, func() error {
					if got := n.nodes[row.knows].Status().Voters; len(got) != 3 {
						return fmt.Errorf("%s knows the voters %v, want three", row.knows, got)
					}
					return nil
				})
				n.kill("a")
				n.partition()
				n.mustCommitSoon("b", "c")
			})
		})
	}
}

// A voter was away while another was replaced, so its log does not even list the new one.
func TestLeaderIsElectedIfALogLacksTheNewVoter(t *testing.T) {
	simulated(t, []NodeID{"a", "b", "c", "d"}, func(t *testing.T, n *testNet) {
		a := n.cluster("a", "b", "c")
		n.kill("b")
		n.enrol(a, "d")
		n.vote(a, "a", "b", "d")
		n.kill("a")
		n.kill("c")
		n.open("b")
		n.mustCommitSoon("b", "d")
	})
}

// A voter that was away for a long time is needed as soon as it is back.
func TestAVoterThatIsBackGetsEntriesAtOnce(t *testing.T) {
	simulated(t, []NodeID{"a", "b", "c"}, func(t *testing.T, n *testNet) {
		a := n.cluster("a", "b", "c")
		for _, pair := range [][2]NodeID{{"b", "c"}, {"c", "b"}, {"b", "c"}, {"c", "b"}} {
			n.kill(pair[0])
			for range 45 {
				propose(t, a, "meanwhile")
				pause(time.Second)
			}
			n.open(pair[0])
			pause(time.Second)
			n.kill(pair[1])
			n.mustCommitSoon("a", pair[0])
			n.open(pair[1])
		}
	})
}

// During the change from one voter to three, each node dies at each of its writes. The table survives, unless the only
// voter dies before any node knows of other voters.
func TestOneVoterBecomesThreeInOneStep(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	names := []NodeID{"a", "b", "c"}
	for _, victim := range names {
		for nth, died := int32(1), true; died; nth++ {
			t.Run(fmt.Sprintf("%s dies at write %d", victim, nth), func(t *testing.T) {
				died = false
				simulated(t, names, func(t *testing.T, n *testNet) { died = expandUntil(t, n, victim, nth) })
			})
		}
	}
}

// expandUntil has a make b and c voters, until a node dies at its nth write. It returns false if there are fewer.
func expandUntil(t *testing.T, n *testNet, victim NodeID, nth int32) bool {
	names := []NodeID{"a", "b", "c"}
	a := n.cluster("a")
	propose(t, a, "before")
	n.enrol(a, "b")
	n.enrol(a, "c")
	var writes atomic.Int32
	n.setFault(victim, func(op string) error {
		if op != "read entry" && writes.Add(1) >= nth {
			return errors.New("killed")
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), comeBack)
	defer cancel()
	err := a.SetVoters(ctx, names)
	synctest.Wait()
	died := writes.Load() >= nth
	if !died && err != nil {
		t.Errorf("without a death: %v", err)
	}
	n.kill(victim)
	n.setFault(victim, nil)
	others := slices.DeleteFunc(slices.Clone(names), func(name NodeID) bool { return name == victim })
	if victim == "a" && len(n.nodes["b"].Status().Voters) < 2 && len(n.nodes["c"].Status().Voters) < 2 {
		n.open("a")
		others = names
	}
	n.mustCommitSoon(others...)
	n.agree([]string{"1:before", "1:back"}, n.leader(others...).id)
	return died
}
