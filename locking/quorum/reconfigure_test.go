package quorum

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// TestThreeVotersBecomeOne goes to each single voter, while each of the leader's followers is dead.
func TestThreeVotersBecomeOne(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ dead, want NodeID }{{"b", "a"}, {"c", "a"}, {"b", "c"}, {"c", "b"}} {
		inBubble(t, func(t *testing.T) {
			n := newNet(t, "a", "b", "c")
			a := n.cluster("a", "b", "c")
			propose(t, a, "before")
			n.kill(row.dead)
			var silent *Unreachable
			if err := a.SetVoters(t.Context(), []NodeID{row.dead}); !errors.As(err, &silent) || silent.Node != row.dead {
				t.Errorf("making the dead node %s the only voter: got %v, want that it is unreachable", row.dead, err)
			}
			n.vote(a, row.want)
			propose(t, n.leader(row.want), "after")
			n.agree([]string{"1:before", "1:after"}, row.want)
		})
	}
}

// TestRemovalIsUndone starts from what an earlier release left: the healthy voter was removed before the dead one.
func TestRemovalIsUndone(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b", "c")
		a := n.cluster("a", "b", "c")
		propose(t, a, "before")
		n.kill("c")
		i := a.current.Load()
		if err := i.await(t.Context(), func() raft.Future { return i.raft.RemoveServer("b", 0, 0) }); err == nil {
			t.Fatal("the removal was committed without a majority")
		}
		n.kill("a")
		a = n.open("a")
		wait(t, func() error {
			if len(a.Status().Voters) != 2 {
				return errors.New("the log has not started")
			}
			return nil
		})
		for _, gone := range [][]NodeID{nil, {"b"}, {"b", "c"}, {"c"}} {
			got, err := a.Reinstate(func(id NodeID) bool { return slices.Contains(gone, id) })
			if want := slices.Equal(gone, []NodeID{"c"}); got != want || err != nil {
				t.Fatalf("with %v gone: got %v, %v, want %v", gone, got, err, want)
			}
		}
		leader := n.leader("a", "b")
		propose(t, leader, "after")
		n.agree([]string{"1:before", "1:after"}, "a", "b")
	})
}

// TestAnothersRemovalIsNotUndone cuts a voter off between the two steps by which the leader becomes the only voter.
// That leader goes on granting locks.
func TestAnothersRemovalIsNotUndone(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b", "c")
		a, c := n.cluster("a", "b", "c"), n.nodes["c"]
		i := a.current.Load()
		if err := i.await(t.Context(), func() raft.Future { return i.raft.RemoveServer("b", 0, 0) }); err != nil {
			t.Fatal(err)
		}
		n.partition([]NodeID{"a"}, []NodeID{"b", "c"})
		if err := i.await(t.Context(), func() raft.Future { return i.raft.RemoveServer("c", 0, 0) }); err != nil {
			t.Fatal(err)
		}
		wait(t, func() error {
			if c.Status().Leader != "" {
				return errors.New("c still follows a")
			}
			return nil
		})
		if got, err := c.Reinstate(func(id NodeID) bool { return id == "a" }); got || err != nil {
			t.Errorf("got %v, %v, want that nothing is undone", got, err)
		}
	})
}

// TestUncommittedEntriesAreNotAnnounced has a leader append entries while it is cut off. If it announced them, the node
// that has become the only voter meanwhile would take its own log for an old copy.
func TestUncommittedEntriesAreNotAnnounced(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b", "c")
		a := n.cluster("a", "b", "c")
		n.partition([]NodeID{"a"}, []NodeID{"b", "c"})
		for range 20 {
			a.current.Load().raft.Apply(commandEntry([]byte("lost")), 0)
		}
		leader := n.leader("b", "c")
		n.vote(leader, leader.id)
		wait(t, func() error {
			if !leader.TableState().Alone {
				return errors.New("it is not the only voter")
			}
			return nil
		})
		if v := Reconcile(leader.TableState(), a.TableState()); v.Do != Stay {
			t.Errorf("got %v (%s), want %v", v.Do, v.Why, Stay)
		}
	})
}
