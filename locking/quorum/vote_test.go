package quorum

import (
	"errors"
	"path/filepath"
	"reflect"
	"testing"
)

func TestReconcileDetectsHandOversAndOldCopies(t *testing.T) {
	client := TableState{Node: "a", Table: tableOf(1), Generation: 2, Shared: true, Turn: 1}
	voter, restored := client, client
	voter.Voter, voter.Alone, voter.Index, restored.Restored = true, true, 10, true
	for _, row := range []struct {
		name         string
		mine, theirs TableState
		want         Action
	}{
		{"the recipient takes the vote", client, TableState{Turn: 2, Recipient: "a", Offer: LogID{1}}, Take},
		{"but only once", client, TableState{Turn: 1, Recipient: "a", Offer: LogID{1}}, Stay},
		{"another node does not", client, TableState{Turn: 2, Recipient: "c", Offer: LogID{1}}, Stay},
		{"a restored recipient may have taken it before", restored, TableState{Turn: 2, Recipient: "a", Offer: LogID{1}}, Withdraw},
		{"a recipient has forgotten that it took it", client, TableState{Turn: 2, Recipient: "a"}, Withdraw},
		{"a voter has forgotten that it gave it", voter, TableState{Turn: 2, Voter: true}, Withdraw},
		{"a voter has forgotten an entry", voter, TableState{Turn: 1, HighestIndex: 11}, Withdraw},
		{"a voter has all entries", voter, TableState{Turn: 1, HighestIndex: 10}, Stay},
	} {
		row.theirs.Node, row.theirs.Table, row.theirs.Generation = "b", row.mine.Table, row.mine.Generation
		if got := Reconcile(row.mine, row.theirs).Do; got != row.want {
			t.Errorf("%s: got %v, want %v", row.name, got, row.want)
		}
	}
}

// TestVoteIsHandedOver takes the steps with a restart before each, and then adds two voters to the recipient's log.
func TestVoteIsHandedOver(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b", "c")
		a := n.cluster("a")
		for _, name := range []NodeID{"b", "c"} {
			if err := n.nodes[name].Follow(a.Status().Table, 1); err != nil {
				t.Fatal(err)
			}
		}
		propose(t, a, "one")
		offer, err := a.Seal()
		if err == nil {
			err = errors.Join(n.nodes["b"].Keep(offer), n.nodes["b"].Take(a.TableState()))
		}
		if got := n.nodes["b"].Status().Role; err != nil || got != Client {
			t.Fatalf("before the vote is given, the recipient is a %s: %v", got, err)
		}
		if err := a.Give("b", offer); err != nil {
			t.Fatal(err)
		}
		n.kill("a")
		n.kill("b")
		a, b := n.open("a"), n.open("b")
		given := a.TableState()
		if err := b.Take(given); err != nil || given.Voter {
			t.Fatalf("got %v, and the giver is at %+v", err, given)
		}
		propose(t, n.leader("b"), "two")
		if err := b.Take(given); !errors.Is(err, errNoOffer) {
			t.Errorf("taking it again: got %v, want %v", err, errNoOffer)
		}
		if err := a.Note(b.TableState()); err != nil || a.TableState().Offer != (LogID{}) {
			t.Errorf("got %v, and the giver is at %+v, want that its offer has ended", err, a.TableState())
		}
		n.vote(n.leader("b"), "a", "b", "c")
		n.agree([]string{"1:one", "1:two"}, "a", "b", "c")
	})
}

// TestRestoreInPlaceIsDetected restores the files of an only voter over the present ones, which keep their inodes.
func TestRestoreInPlaceIsDetected(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a")
		propose(t, n.cluster("a"), "one")
		backup := filepath.Join(t.TempDir(), "backup")
		copyTree(t, n.nodes["a"].dir, backup)
		n.kill("a")
		if s := n.open("a").Status(); s.Restored {
			t.Fatalf("after a restart: got %+v", s)
		}
		n.kill("a")
		copyTree(t, backup, n.nodes["a"].dir)
		if s := n.open("a").Status(); !s.Restored || s.Role != Client {
			t.Errorf("got %+v, want a restored node without a log", s)
		}
	})
}

func FuzzDecodeCopy(f *testing.F) {
	f.Add(Copy{tableOf(1), 2, 3, LogID{4}, []byte("state")}.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeCopy(b)
		if err != nil {
			return
		}
		if again, err := DecodeCopy(c.Encode()); err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("read again as %+v, %v, want %+v", again, err, c)
		}
	})
}
