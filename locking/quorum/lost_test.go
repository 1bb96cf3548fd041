package quorum

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// copyTree overwrites files in place, keeping their inodes, as restoring a backup may do.
func copyTree(t *testing.T, from, to string) {
	t.Helper()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		at := filepath.Join(to, strings.TrimPrefix(path, from))
		if d.IsDir() {
			return os.MkdirAll(at, 0o700)
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(at, b, 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// role waits until a node has a role.
func (n *testNet) role(name NodeID, want Role) {
	n.t.Helper()
	wait(n.t, func() error {
		if s := n.nodes[name].Status(); s.Role != want {
			return fmt.Errorf("%s is %s, want %s: %+v", name, s.Role, want, s)
		}
		return nil
	})
}

// settled waits until the leader has these voters.
func (n *testNet) settled(leader *testNode, names ...NodeID) {
	n.t.Helper()
	wait(n.t, func() error {
		if got := leader.Status().Voters; !slices.Equal(got, names) {
			return fmt.Errorf("%v vote, want %v", got, names)
		}
		return nil
	})
}

// A voter whose log is lost or moved does not vote until the leader adds it again.
func TestALostOrCopiedLogHasNoVote(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		for _, copied := range []bool{false, true} {
			n := newNet(t, "a", "b", "c")
			a := n.cluster("a", "b", "c")
			propose(t, a, "one")
			n.agree([]string{"1:one"}, "a", "b", "c")
			n.kill("c")
			dir := logDir(n.nodes["c"].dir, n.nodes["c"].recorded(t).log)
			if copied {
				copyTree(t, dir, dir+"-elsewhere")
			}
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
			if copied {
				if err := os.Rename(dir+"-elsewhere", dir); err != nil {
					t.Fatal(err)
				}
			}
			n.partition([]NodeID{"a", "b"}, []NodeID{"c"})
			c := n.open("c")
			n.role("c", Client)
			if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the log that is not what it was is still there: %v", err)
			}

			// Its new log follows, and has no vote: with b down, and a gone, nobody leads.
			n.kill("b")
			n.partition()
			n.awaitMessages("a", "c", 6)
			n.kill("a")
			n.open("b")
			n.awaitMessages("b", "c", 6)
			wait(t, func() error {
				for _, name := range []NodeID{"b", "c"} {
					if s := n.nodes[name].Status(); s.Leader != "" { // a may not be missed yet
						return fmt.Errorf("copied %v: %s leads, by the vote of a restarted log", copied, s.Leader)
					}
				}
				return nil
			})
			n.open("a")
			l := n.leader("a", "b", "c")
			n.vote(l, "a", "b", "c")
			propose(t, l, "two")
			n.agree([]string{"1:one", "1:two"}, "a", "b", "c")
			for _, s := range l.current.Load().configuration().Servers {
				if s.ID == "c" && string(s.Address) != c.recorded(t).log.String() {
					t.Errorf("the old log of c has the vote")
				}
			}
		}
	})
}

// A disk may get another device number at each mount.
func TestALogOnADeviceOfAnotherNumberIsKept(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a")
		propose(t, n.cluster("a"), "one")
		n.kill("a")
		r := n.nodes["a"].recorded(t)
		r.identity.device++
		if err := r.save(n.nodes["a"].dir, "a"); err != nil {
			t.Fatal(err)
		}
		a := n.open("a")
		n.leader("a")
		propose(t, a, "two")
		n.agree([]string{"1:one", "1:two"}, "a")
	})
}

// An only voter's log on a new disk may be an old copy. Its state is kept for the recovery, and new tokens are above
// all earlier ones.
func TestSoleVoterWithAMovedLogRecoversItsState(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a")
		propose(t, n.cluster("a"), "one")
		n.kill("a")
		dir := logDir(n.nodes["a"].dir, n.nodes["a"].recorded(t).log)
		copyTree(t, dir, dir+".copied")
		if err := errors.Join(os.RemoveAll(dir), os.Rename(dir+".copied", dir)); err != nil {
			t.Fatal(err)
		}
		a := n.open("a")
		if s := a.Status(); !s.Restored || s.Role != Client {
			t.Fatalf("got %+v, want a restored node without a log", s)
		}
		if err := a.Recover(a.Kept()); err != nil {
			t.Fatal(err)
		}
		n.leader("a")
		propose(t, a, "two")
		n.agree([]string{"1:one", "2:two"}, "a")
		n.kill("a")
		propose(t, n.open("a"), "three")
		n.agree([]string{"1:one", "2:two", "2:three"}, "a")
	})
}

func (n *testNode) recorded(t *testing.T) *record {
	t.Helper()
	r, err := loadRecord(n.dir, n.id)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// awaitSeen waits until another node knows how long the log of a node is. A follower may apply an entry before its
// acknowledgement has arrived.
func (n *testNet) awaitSeen(id NodeID, others ...NodeID) {
	last := n.nodes[id].current.Load().raft.LastIndex()
	wait(n.t, func() error {
		for _, other := range others {
			if _, seen := n.nodes[other].current.Load().transport.peer(id).seen(); seen.index >= last {
				return nil
			}
		}
		return fmt.Errorf("no node knows that %s has entry %d", id, last)
	})
}

// A log that was restored in place looks unchanged on disk, but the others have seen more of it.
func TestOldCopyIsDetectedByPeers(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b", "c")
		a := n.cluster("a", "b", "c")
		propose(t, a, "one")
		n.agree([]string{"1:one"}, "a", "b", "c")
		n.kill("c")
		old := filepath.Join(t.TempDir(), "c")
		copyTree(t, n.nodes["c"].dir, old)
		n.open("c")
		propose(t, n.leader("a", "b", "c"), "two")
		n.agree([]string{"1:one", "1:two"}, "a", "b", "c")
		n.awaitSeen("c", "a", "b")
		n.kill("c")
		copyTree(t, old, n.nodes["c"].dir)
		was := n.nodes["c"].recorded(t).log
		n.open("c")
		wait(t, func() error {
			if n.nodes["c"].recorded(t).log == was {
				return errors.New("c still uses its old log")
			}
			return nil
		})
		l := n.leader("a", "b")
		n.vote(l, "a", "b", "c")
		propose(t, l, "three")
		n.agree([]string{"1:one", "1:two", "1:three"}, "a", "b", "c")
	})
}

// An only voter that lost its log founds a table above the one it had, which its client then follows.
func TestSoleVoterThatLostItsLogFoundsAHigherGeneration(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b")
		a, b := n.cluster("a"), n.nodes["b"]
		if err := a.Share(); err != nil {
			t.Fatal(err)
		}
		if err := b.Follow(a.Status().Table, 1); err != nil {
			t.Fatal(err)
		}
		propose(t, a, "one")
		n.kill("a")
		if err := os.RemoveAll(logDir(a.dir, a.recorded(t).log)); err != nil {
			t.Fatal(err)
		}
		a = n.open("a")
		if s := a.TableState(); !s.Restored || s.Voter || Awaits(s, b.TableState()) {
			t.Fatalf("a is at %+v, want it restored, and not to wait for its client", s)
		}
		if err := a.Found(); err != nil {
			t.Fatal(err)
		}
		n.leader("a")
		s := a.TableState()
		if v := Reconcile(b.TableState(), s); v.Do != Follow || v.Raise != 0 {
			t.Fatalf("b does %+v, want follow at once", v)
		}
		if err := b.Follow(s.Table, s.Generation); err != nil {
			t.Fatal(err)
		}
		propose(t, a, "two")
		n.agree([]string{"2:two"}, "a")
	})
}

func TestTakeOverByAVoterStartsANewGeneration(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b", "c")
		a := n.cluster("a", "b", "c")
		propose(t, a, "one")
		n.agree([]string{"1:one"}, "a", "b", "c")
		table := a.Status().Table
		n.kill("a")
		n.kill("b")
		c := n.nodes["c"]
		if err := c.TakeOver(); err != nil {
			t.Fatal(err)
		}
		n.leader("c")
		if s := c.Status(); s.Table == table || s.Generation != 2 || !s.Shared {
			t.Errorf("status is %+v, want another table of generation 2", s)
		}
		propose(t, c, "two")
		n.agree([]string{"1:one", "2:two"}, "c")

		a, b := n.open("a"), n.open("b") // the others lead themselves, until they meet who took over
		n.leader("a", "b")
		for _, old := range []*testNode{a, b} {
			mine, theirs := old.TableState(), c.TableState()
			if v := Reconcile(theirs, mine); v.Do != Stay || v.Raise != 0 {
				t.Errorf("c does %+v, want to stay", v)
			}
			if v := Reconcile(mine, theirs); v.Do != Follow {
				t.Fatalf("%s does %v, want follow", old.id, v.Do)
			}
			if err := old.Follow(theirs.Table, theirs.Generation); err != nil {
				t.Fatal(err)
			}
		}
		n.vote(c, "a", "b", "c")
		n.agree([]string{"1:one", "2:two"}, "a", "b", "c")
		n.kill("c")
		n.open("c")
		propose(t, n.leader("a", "b", "c"), "three")
		n.agree([]string{"1:one", "2:two", "2:three"}, "a", "b", "c")
	})
}

func TestTakeOverByAClientStartsASharedTable(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b")
		a, b := n.cluster("a"), n.nodes["b"]
		if err := b.Follow(a.Status().Table, 1); err != nil {
			t.Fatal(err)
		}
		n.kill("a")
		if err := b.TakeOver(); err != nil {
			t.Fatal(err)
		}
		n.leader("b")
		if s := b.Status(); s.Generation != 2 || !s.Shared {
			t.Errorf("status is %+v, want generation 2, shared", s)
		}
		propose(t, b, "one")
		n.agree([]string{"2:one"}, "b")
	})
}

func TestNodeFollowsOnlyAHigherGeneration(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b")
		a := n.cluster("a")
		propose(t, a, "one")
		b := n.nodes["b"]
		if err := b.Found(); err != nil {
			t.Fatal(err)
		}
		propose(t, n.leader("b"), "other")
		log := logDir(b.dir, b.recorded(t).log)
		term := n.leader("b").Status().Term
		if err := b.Follow(a.Status().Table, 1); !errors.Is(err, ErrRaise) {
			t.Errorf("following a table of no higher generation: got %v, want ErrRaise", err)
		}
		if s := b.Status(); !s.Leading || s.Term != term {
			t.Errorf("meanwhile: got %+v, want that it leads on in term %d: others may wait for it to raise its own", s, term)
		}
		propose(t, n.leader("b"), "goes on")

		ctx, cancel := context.WithTimeout(context.Background(), maxWait)
		defer cancel()
		if err := a.Raise(ctx, 2); err != nil {
			t.Fatal(err)
		}
		if err := b.Follow(a.Status().Table, 2); err != nil {
			t.Fatal(err)
		}
		if s := b.Status(); s.Role != Client || s.Table != a.Status().Table {
			t.Errorf("status is %+v, want a client of a's table", s)
		}
		if _, err := os.Stat(log); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the log of the table that dissolved is still there: %v", err)
		}
		propose(t, a, "two")
		n.agree([]string{"1:one", "2:two"}, "a")
		if err := a.Raise(ctx, 2); err != nil {
			t.Errorf("raising to what it is: %v", err)
		}
		if s := a.Status(); s.Generation != 2 {
			t.Errorf("a's generation is %d, want 2", s.Generation)
		}

		// Entries that a client has seen are not forgotten.
		if err := b.Note(TableState{Table: newID(), Generation: 7}); err != nil {
			t.Fatal(err)
		}
		n.kill("b")
		b = n.open("b")
		if err := b.Found(); err != nil {
			t.Fatal(err)
		}
		if s := b.Status(); s.Generation != 8 {
			t.Errorf("b founds generation %d, want 8", s.Generation)
		}
	})
}

func TestVotersCanBeAddedAndRemoved(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b", "c", "d")
		a := n.cluster("a", "b", "c")
		propose(t, a, "one")
		if err := n.nodes["d"].Follow(a.Status().Table, 1); err != nil {
			t.Fatal(err)
		}
		n.vote(a, "a", "b", "d") // c goes
		n.settled(a, "a", "b", "d")
		n.role("c", Client)
		propose(t, a, "two")
		n.agree([]string{"1:one", "1:two"}, "a", "b", "d")

		n.kill("b") // an absent node stays a voter
		n.vote(a, "a", "b", "d")
		n.settled(a, "a", "b", "d")
		n.open("b")

		n.vote(a, "d") // the leader goes, too
		d := n.leader("d")
		n.settled(d, "d")
		n.role("a", Client)
		n.role("b", Client)
		propose(t, d, "three")
		n.agree([]string{"1:one", "1:two", "1:three"}, "d")

		n.vote(d, "a", "c", "d")
		n.agree([]string{"1:one", "1:two", "1:three"}, "a", "c", "d")
	})
}

// A voter that is away is replaced: it goes first, so that no majority of more than three is ever needed. It comes back
// as a client, and may vote again.
func TestAVoterIsReplacedWhileAway(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b", "c", "d")
		a := n.cluster("a", "b", "c")
		propose(t, a, "one")
		if err := n.nodes["d"].Follow(a.Status().Table, 1); err != nil {
			t.Fatal(err)
		}
		n.agree([]string{"1:one"}, "a", "b", "c")
		n.kill("c")
		n.vote(a, "a", "b", "d")
		a = n.leader("a", "b", "d")
		n.settled(a, "a", "b", "d")
		propose(t, a, "two")
		n.agree([]string{"1:one", "1:two"}, "a", "b", "d")
		for _, voters := range n.nodes["d"].configurations(t) {
			if len(voters) > 3 {
				t.Errorf("%v voted at one time", voters)
			}
		}

		n.open("c")
		n.role("c", Client)
		if got, want := n.nodes["c"].Status().Table, a.Status().Table; got != want {
			t.Errorf("who comes back is a client of table %s, want %s", got, want)
		}
		n.vote(a, "a", "c", "d")
		propose(t, a, "three")
		n.agree([]string{"1:one", "1:two", "1:three"}, "a", "c", "d")
	})
}

// configurations returns who voted one after the other, as the log of a node has it.
func (n *testNode) configurations(t *testing.T) (all [][]NodeID) {
	t.Helper()
	store := n.current.Load().store
	first, err := store.FirstIndex()
	last, err2 := store.LastIndex()
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	for i := first; i <= last; i++ {
		var entry raft.Log
		if err := store.GetLog(i, &entry); err != nil {
			t.Fatal(err)
		}
		if entry.Type == raft.LogConfiguration {
			all = append(all, votersOf(raft.DecodeConfiguration(entry.Data)))
		}
	}
	return all
}

// Any node that opens a stream starts a log. If it is not a leader, this node becomes a client again.
func TestUnfilledLogIsDiscarded(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b")
		a, b := n.cluster("a"), n.nodes["b"]
		if err := b.Follow(a.Status().Table, 1); err != nil {
			t.Fatal(err)
		}
		local, remote := net.Pipe()
		if err := b.Accept("c", remote); err != nil {
			t.Fatal(err)
		}
		if got := b.Status().Role; got != Voter {
			t.Errorf("b is %s, want %s", got, Voter)
		}
		local.Close()
		n.role("b", Client)
		n.vote(a, "a", "b")
		n.settled(a, "a", "b")
	})
}

// A voter that comes late is given a snapshot.
func TestASnapshotIsTakenAndSent(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a", "b")
		a := n.cluster("a")
		filler := strings.Repeat("x", maxGrown/120)
		for range 2 * trailing {
			if _, _, err := a.Propose(context.Background(), []byte(filler)); err != nil {
				t.Fatal(err)
			}
		}
		propose(t, a, "last")
		wait(t, func() error {
			first, err := a.current.Load().store.FirstIndex()
			if err != nil || first == 1 {
				return fmt.Errorf("the log still begins at %d, %v", first, err)
			}
			return nil
		})
		if err := n.nodes["b"].Follow(a.Status().Table, 1); err != nil {
			t.Fatal(err)
		}
		n.vote(a, "a", "b")
		all := a.machine.all()
		n.agree(all, "b")
		n.kill("b")
		n.open("b")
		n.agree(all, "b")
	})
}
