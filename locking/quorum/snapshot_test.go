package quorum

import (
	"bufio"
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// A leader sends its snapshot to a follower that has later entries, as it does after the follower has refused some.
func TestASnapshotLeavesLaterEntries(t *testing.T) {
	simulated(t, []NodeID{"a", "b", "c"}, func(t *testing.T, n *testNet) {
		a := n.cluster("a", "b", "c")
		leader, b := a.current.Load(), n.nodes["b"].current.Load()
		old, state := leader.position(), snapshotOf(1, a.machine.Snapshot())
		propose(t, a, "later")
		n.agree(a.machine.all(), "b")
		last, _ := b.store.LastIndex()

		from := &caller{id: "a", log: leader.log, r: bufio.NewReader(bytes.NewReader(state))}
		got, err := b.transport.answer(from, &request{
			kind: kindSnapshot, term: old.term, index: old.index, logTerm: old.logTerm, size: uint64(len(state)),
			config: raft.EncodeConfiguration(leader.configuration()), configIndex: old.index,
		})
		if err != nil || !got.granted {
			t.Fatalf("the answer to the snapshot is %+v, %v", got, err)
		}
		if now, _ := b.store.LastIndex(); now != last {
			t.Fatalf("the log ends at entry %d, want %d", now, last)
		}
		propose(t, a, "last")
		n.agree(a.machine.all(), "b")
	})
}

func TestShortRunsKeepTheLogShort(t *testing.T) {
	simulated(t, []NodeID{"a"}, func(t *testing.T, n *testNet) {
		a := n.cluster("a")
		for range longAtStart {
			propose(t, a, "early")
		}
		all := a.machine.all()
		n.kill("a")
		n.open("a")
		n.agree(all, "a")
		synctest.Wait()
		store := n.nodes["a"].current.Load().store
		if first, err := store.FirstIndex(); err != nil || first < longAtStart-trailing {
			t.Errorf("the log begins at %d, %v, want only its last entries", first, err)
		}
		n.kill("a")
		n.open("a")
		n.agree(all, "a")
	})
}

func TestCompactedEntriesAreSkipped(t *testing.T) {
	q := &request{index: 4, logTerm: 2, commit: 9, entries: []*raft.Log{{Index: 5}, {Index: 6}}}
	for compacted, want := range map[uint64]struct{ index, commit, entries uint64 }{
		3: {4, 9, 2}, 4: {0, 6, 2}, 5: {0, 6, 1}, 8: {0, 6, 0},
	} {
		got := q.after(compacted)
		if got.index != want.index || got.commit != want.commit || uint64(len(got.entries)) != want.entries {
			t.Errorf("with a snapshot up to %d: %+v, want %+v", compacted, got, want)
		}
	}
}
