package reconcile

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"resonate/internal/test/level"
	"resonate/merkle"
)

// TestNotesAgainstAList changes a set at random. It has more notes than stay parsed, and one name is in very many.
func TestNotesAgainstAList(t *testing.T) {
	random := rand.New(rand.NewPCG(level.Seed(t), 0))
	name := func() string {
		if random.IntN(3) == 0 {
			return "often"
		}
		return fmt.Sprintf("d%d/%d", random.IntN(3), random.IntN(400))
	}
	var tree merkle.Tree
	var set MoveNotes
	var list []*MoveNote // in the order in which they were put
	check := func(what string, got []*MoveNote, match func(*MoveNote) bool) {
		t.Helper()
		want := slices.DeleteFunc(slices.Clone(list), func(n *MoveNote) bool { return !match(n) })
		if what == "All" || what == "Unseen" {
			slices.SortFunc(want, CompareNotes)
		}
		if !slices.EqualFunc(got, want, func(a, b *MoveNote) bool { return a.To == b.To && merkle.SameEntry(a.Entry, b.Entry) }) {
			t.Fatalf("%s returns %d notes, want %d, or others", what, len(got), len(want))
		}
	}
	for stamp := merkle.Stamp(1); stamp <= 2500; stamp++ {
		by := Author{Node: merkle.NodeID{1}, Stamp: stamp}
		from, to := name(), name()
		n := NewNote(&tree, from, to+"~", by, nil, nil)
		if action := random.IntN(5); action < 2 && len(list) > 0 {
			i := random.IntN(len(list))
			n = list[i].Withdraw(merkle.Version{Author: by.Node, Stamp: stamp})
			if list = slices.Delete(list, i, i+1); action == 0 {
				set.Remove(n.Path)
				tree.Remove(n.Path)
				if set.Get(n.Path) != nil {
					t.Fatal("a removed note is found")
				}
				continue
			}
		}
		tree.Put(n.Path, n.Entry)
		set.PutShared(&tree, n)
		if list = append(list, n); stamp%20 != 0 {
			continue
		}
		n = list[random.IntN(len(list))]
		seen := merkle.Vector{{Node: by.Node, Stamp: stamp / 2}}
		check("Get", []*MoveNote{set.Get(n.Path)}, func(k *MoveNote) bool { return k == n })
		check("From", set.From(n.From), func(k *MoveNote) bool { return k.From == n.From && !k.Withdrawn() })
		check("To", set.To(n.To), func(k *MoveNote) bool { return k.To == n.To && !k.Withdrawn() })
		check("WithdrawnAbove", slices.Collect(set.WithdrawnAbove(n.From+"/f")), func(k *MoveNote) bool { return k.From == n.From && k.Withdrawn() })
		if stamp%500 == 0 {
			check("All", set.Sorted(), func(*MoveNote) bool { return true })
			check("Unseen", set.Unseen(&tree, seen), func(k *MoveNote) bool { return !seen.Covers(k.Entry.Version.Vector) })
		}
	}
	for n := range set.All() {
		set.Remove(n.Path)
	}
	if set.Len() != 0 || set.rows != nil {
		t.Errorf("%d notes and %d rows are left, want none", set.Len(), len(set.rows))
	}
}

// renameMails has a node rename files one by one, as a mail program does.
func renameMails(count int) (*merkle.Tree, *MoveNotes) {
	tree, set, self := new(merkle.Tree), new(MoveNotes), merkle.NodeID{0xa1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}
	floor := merkle.Vector{{Node: merkle.NodeID{1}, Stamp: 1 << 50}, {Node: merkle.NodeID{2}, Stamp: 1 << 50}, {Node: self, Stamp: 1 << 50}}
	for i := range count {
		made, by := Author{Node: self, Stamp: 1<<50 + merkle.Stamp(i+1)*1e6}, Author{Node: self, Stamp: 1<<50 + merkle.Stamp(i+1)*1e6 + 4321}
		from := fmt.Sprintf("mail/new/%d.server", made.Stamp)
		to := "mail/cur" + from[len("mail/new"):] + ":2,S"
		tree.Put(from, Publish(nil, &merkle.Attributes{Kind: merkle.File, Content: merkle.HashBlock([]byte(from))}, made))
		n := NewNote(tree, from, to, by, floor.With(self, made.Stamp), floor)
		Follower{Self: self, Tree: tree, Notes: set}.Carrier(n).carryAll(tree.Put)
		tree.Put(n.Path, n.Entry)
		set.PutShared(tree, n)
	}
	tree.Root()
	return tree, set
}

func TestMemoryOfNotes(t *testing.T) {
	if level.RanAlone(t) {
		return
	}
	const count, most = 10000, 900 // bytes for the note, the tombstone and the file
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before := heap()
	tree, set := renameMails(count)
	each := (heap() - before) / count
	if t.Logf("%d bytes for each renamed file", each); each > most {
		t.Errorf("want at most %d", most)
	}
	runtime.KeepAlive(tree)
	runtime.KeepAlive(set)
}

// TestOrdinaryRenamesAreNotParsed holds that a status and a reconnection do not pay for the notes of an absent member.
func TestOrdinaryRenamesAreNotParsed(t *testing.T) {
	tree, set := renameMails(500)
	last := set.Sorted()[499]
	clear(set.parsed)
	splits, unseen := set.SplitsIn(tree, func(*MoveNote) bool { return true }), set.Unseen(tree, last.Seen)
	if len(splits) != 0 || len(unseen) != 1 || len(set.parsed) > 5 { // the hashes of two names may be equal
		t.Errorf("%d splits, %d unseen and %d parsed notes, want 0, 1 and 1", len(splits), len(unseen), len(set.parsed))
	}
}
