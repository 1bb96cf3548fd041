package reconcile

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"resonate/merkle"
)

// A movingNode has a tree without a disk. Upper-case names are directories.
type movingNode struct {
	Follower
	clock *merkle.Stamp
}

// movingPair returns two nodes that have both seen D/a, D/b and f.
func movingPair() (a, b *movingNode) {
	clock := new(merkle.Stamp(10))
	a = &movingNode{Follower{Self: merkle.NodeID{1}, Tree: new(merkle.Tree), Notes: new(MoveNotes)}, clock}
	b = &movingNode{Follower{Self: merkle.NodeID{2}, Tree: new(merkle.Tree), Notes: new(MoveNotes)}, clock}
	a.do("put D; put D/a; put D/b; put f")
	for path, e := range a.Tree.All("") {
		b.Tree.Put(path, e)
	}
	a.Seen = merkle.Vector{{Node: a.Self, Stamp: *clock}}
	b.Seen = a.Seen
	return a, b
}

func (n *movingNode) do(steps string) (last *MoveNote) {
	for step := range strings.SplitSeq(steps, ";") {
		*n.clock++
		by := Author{Node: n.Self, Stamp: *n.clock}
		switch words := append(strings.Fields(step), ""); words[0] {
		case "put":
			have := merkle.Attributes{Kind: merkle.File, Content: merkle.Hash{byte(by.Stamp)}}
			if words[1] == strings.ToUpper(words[1]) {
				have = merkle.Attributes{Kind: merkle.Dir}
			}
			n.Tree.Put(words[1], Publish(n.Tree.Get(words[1]), &have, by))
		case "rm":
			n.Tree.Put(words[1], Publish(n.Tree.Get(words[1]), nil, by))
		case "mv":
			made := NewNote(n.Tree, words[1], words[2], by, n.Seen, n.Seen)
			last = ParseNote(made.Path, made.Entry)
			n.Carrier(last).carryAll(n.Tree.Put)
			n.Notes.Put(last)
		}
	}
	return last
}

func TestFollowDecides(t *testing.T) {
	for _, c := range []struct {
		name, mover, follower string
		want                  MovePlan
	}{
		{"equal", "mv D N", "", MovePlan{Verdict: Rename, From: "D", Complete: true}},
		{"edited here", "mv D N", "put D/a", MovePlan{Verdict: Rename, From: "D", Complete: true, Changed: true}},
		{"edited there", "put D/a; mv D N", "", MovePlan{Verdict: Rename, From: "D"}},
		{"created there", "put D/n; mv D N", "", MovePlan{Verdict: Rename, From: "D"}},
		{"renamed here before", "mv D N", "mv D M", MovePlan{Verdict: GiveWay, From: "M", First: merkle.NodeID{2}}},
		{"deleted", "mv f g", "rm f", MovePlan{}},
		{"target taken", "mv f g", "put g", MovePlan{}},
		{"parent moved", "mv f D/f", "mv D M", MovePlan{}},
		{"trashed", "put .TRASH; mv f .TRASH/f", "put f", MovePlan{}},
		{"another directory", "put U; mv U N", "put U", MovePlan{}},
		{"another directory was renamed here", "put U; mv U N", "put U; mv U M", MovePlan{}},
		{"another file was renamed here", "put u; mv u n", "put u; mv u m", MovePlan{}},
		{"the next directory of that name", "mv D N; put D; mv D P", "mv D M", MovePlan{}},
		{"another file", "put u; mv u n", "put u", MovePlan{}},
		{"created after a deletion", "mv f g", "rm f; put f", MovePlan{}},
		{"created and edited", "mv f g", "rm f; put f; put f", MovePlan{}},
		{"created and renamed", "mv f g", "rm f; put f; mv f h", MovePlan{}},
		{"created there and renamed", "rm f; put f; mv f g", "put f", MovePlan{}},
		{"created inside", "mv D N", "rm D/a; put D/a", MovePlan{Verdict: Rename, From: "D", Complete: true, Changed: true}},
	} {
		a, b := movingPair()
		b.do(c.follower)
		got := Follow(a.do(c.mover), b.Follower)
		if got.Cause = ""; fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestEditedNoteIsFollowedOnlyWithAChange(t *testing.T) {
	for follower, want := range map[string]MoveVerdict{"": MergeInParts, "put f": Rename, "mv f h": GiveWay} {
		a, b := movingPair()
		b.do(follower)
		n := a.do("mv f g").AsEdited()
		if got := Follow(ParseNote(n.Path, n.Entry), b.Follower); got.Verdict != want {
			t.Errorf("after %q: got %+v, want the verdict %d", follower, got, want)
		}
	}
}

func TestFollowNeedsTheFloor(t *testing.T) {
	a, b := movingPair()
	b.do("put D/a")
	b.Seen = nil
	if plan := Follow(a.do("mv D N"), b.Follower); plan.Verdict != MergeInParts {
		t.Errorf("a node that may lack the mover's version gets %+v", plan)
	}
}

// TestCarriedVersions compares the follower's version of N/a with the mover's.
func TestCarriedVersions(t *testing.T) {
	for _, c := range []struct {
		mover, follower string
		want            merkle.Order
	}{
		{"mv D N", "put D/b", merkle.Same},
		{"mv D N", "put D/a", merkle.After},
		{"mv D N", "rm D/a", merkle.After},
		{"put P; mv D P/D; mv P/D N", "put D/a; put D/n", merkle.After},
		{"put D/a; mv D N", "", merkle.Before},
		{"rm D/a; mv D N", "", merkle.Before},
		{"put D/a; mv D N", "put D/a", merkle.Concurrent},
		{"mv D N; put N/a", "put D/a", merkle.Concurrent},
		{"rm D/a; mv D N", "put D/a", merkle.Concurrent},
	} {
		a, b := movingPair()
		a.do(c.mover)
		b.do(c.follower)
		before := b.Tree.Get("D/a")
		FollowAll(a.Notes.Sorted(), b.Follower, b.Tree.Put)
		mine, theirs := b.Tree.Get("N/a"), a.Tree.Get("N/a")
		if mine == nil || !merkle.SameContent(mine, before) || b.Tree.HasLive("D") {
			t.Fatalf("%+v: the version has not moved", c)
		}
		if got := mine.Version.Vector.Compare(theirs.Version.Vector); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
		if before.Live() && before.Version.Author == b.Self && sawOperation(b.Tree.Get("D/a"), before) {
			t.Errorf("%+v: the old name's tombstone would delete the edit on a node that does not follow", c)
		}
	}
}

func TestCarriedEditHidesNoUnseenVersionOfItsNewName(t *testing.T) {
	mover, follower := movingPair()
	_, author := movingPair()
	author.Self, author.clock = merkle.NodeID{3}, mover.clock
	author.do("put N; put N/a; put u; put D/a")
	follower.Tree.Put("D/a", author.Tree.Get("D/a")) // the session ends before N arrives
	carried := follower.Carrier(mover.do("mv D N")).Carry("D/a").New
	if plan := Merge("N/a", author.Tree.Get("N/a"), carried); plan.Copy == nil {
		t.Errorf("the author's N/a is replaced without a conflict copy: %+v", plan)
	}
}

// TestCarriedEditHidesNoOtherPartOfAnOperation has an author that writes D/a and N/a under one stamp.
func TestCarriedEditHidesNoOtherPartOfAnOperation(t *testing.T) {
	for _, steps := range []string{"", "put D/a"} {
		mover, follower := movingPair()
		by := Author{Node: merkle.NodeID{3}, Stamp: 100}
		other := Publish(nil, &merkle.Attributes{Kind: merkle.File, Content: merkle.Hash{101}}, by)
		follower.Tree.Put("D/a", Publish(follower.Tree.Get("D/a"), &merkle.Attributes{Kind: merkle.File}, by))
		follower.do(steps)
		carried := follower.Carrier(mover.do("mv D N")).Carry("D/a").New
		if plan := Merge("N/a", other, carried); plan.Copy != other {
			t.Errorf("after %q, the author's N/a is replaced without a conflict copy: %+v", steps, plan)
		}
	}
}

func TestCarriedDeletionHasSeenWhatWasAtItsNewName(t *testing.T) {
	a, b := movingPair()
	a.do("put E; put E/a; rm D/a; rm D/b; rm D; rm E/a")
	afterRestart := merkle.Uncertainty{Gaps: []merkle.Gap{{Node: a.Self, After: 1, Last: *a.clock - 2}}}
	a.Tree.Put("E/a", WithUncertainty(a.Tree.Get("E/a"), afterRestart))
	a.do("mv E D")
	if plan := Merge("D/a", b.Tree.Get("D/a"), a.Tree.Get("D/a")); plan.Copy != nil {
		t.Errorf("a file that the mover has deleted is kept as %s", plan.CopyPath)
	}
}

func TestDeletedFileIsNotCarriedOverALaterTombstone(t *testing.T) {
	a, b := movingPair()
	b.do("put D/a")
	a.Tree.Put("D/a", b.Tree.Get("D/a"))
	a.do("rm D/a; put N; put N/a; rm N/a; rm N")
	b.Tree.Put("N/a", a.Tree.Get("N/a"))
	FollowAll([]*MoveNote{a.do("mv D N")}, b.Follower, b.Tree.Put)
	if b.Tree.Get("N/a").Live() {
		t.Error("the file is at N/a, where it has all stamps of the mover's deletion")
	}
}

func TestDeletedFileDoesNotStopAMoveToAFreedName(t *testing.T) {
	a, b := movingPair()
	a.do("put N; put N/a; rm N/a; rm N")
	b.Tree.Put("N/a", a.Tree.Get("N/a"))
	if len(FollowAll([]*MoveNote{a.do("rm D/a; mv D N")}, b.Follower, b.Tree.Put)) == 0 {
		t.Fatal("the move is not followed")
	}
	if plan := Merge("N/a", b.Tree.Get("N/a"), a.Tree.Get("N/a")); plan.Entry == nil || plan.Entry.Live() || plan.Copy != nil {
		t.Errorf("the file is not deleted: %+v", plan)
	}
}

func TestAnotherFileOfTheOldNameSupersedesNothing(t *testing.T) {
	a, b := movingPair()
	b.do("put u")
	b.Notes.Put(a.do("put u; mv u v"))
	b.Notes.Put(a.do("mv v n"))
	b.Tree.Put("u", Merge("u", b.Tree.Get("u"), a.Tree.Get("u")).Entry)
	b.do("mv u n")
	if e := b.Notes.Superseded("n", a.Tree.Get("n"), b.Tree.Get("n")); e != nil {
		t.Errorf("the file of %v is replaced without a conflict copy", e.Version.Author)
	}
}

func TestCarriedEditKeepsItsBase(t *testing.T) {
	a, b := movingPair()
	n, base := a.do("mv D N; put N/a"), b.Tree.Get("D/a")
	b.do("put D/a")
	c := b.Carrier(n)
	before := append(c.Bases("D/a", []*merkle.Entry{base}), c.Carry("D/a").New)
	if got := Base(before, a.Tree.Get("N/a")); got == nil || !merkle.SameContent(got, base) {
		t.Errorf("the base is %+v", got)
	}
}

func TestWithdrawnNote(t *testing.T) {
	a, b := movingPair()
	n := a.do("mv f g; put f")
	withdrawn := n.Withdraw(a.Tree.Get("f").Version)
	merged := ParseNote(n.Path, Merge(n.Path, n.Awaiting(b.do("mv D M")).Entry, withdrawn.Entry).Entry)
	if n.Withdrawn() || !merged.Withdrawn() || Follow(merged, b.Follower).Verdict != MergeInParts {
		t.Errorf("the withdrawal has not won: %+v", merged)
	}
}

func TestLargeNoteIsExact(t *testing.T) {
	a, _ := movingPair()
	for i := range maxRecent {
		a.do(fmt.Sprint("put D/n", i))
	}
	if n := a.do("put D/a; mv D N"); !n.Exact || len(n.Entry.Append(nil)) > 1000 {
		t.Errorf("the note has %d bytes", len(n.Entry.Append(nil)))
	}
}

func FuzzNote(f *testing.F) {
	for _, steps := range []string{"mv f g", "put D/a; rm D/b; put P; mv D P/D"} {
		a, _ := movingPair()
		f.Add(a.do(steps).Entry.Append(nil))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		e, err := merkle.DecodeEntry(data)
		if err != nil || NoteIn(e) == nil {
			return
		}
		_, b := movingPair()
		b.do("put D/a")
		before := contentsOf(b.Tree)
		FollowAll([]*MoveNote{NoteIn(e)}, b.Follower, b.Tree.Put)
		if after := contentsOf(b.Tree); !slices.Equal(before, after) {
			t.Errorf("the contents were %v, and are %v", before, after)
		}
		for path, e := range b.Tree.All("") {
			if _, err := merkle.DecodeEntry(e.Append(nil)); err != nil {
				t.Errorf("%s has an invalid version: %v", path, err)
			}
		}
	})
}

func contentsOf(t *merkle.Tree) (list []byte) {
	for _, e := range t.All("") {
		if e.Kind == merkle.File {
			list = append(list, e.Content[0])
		}
	}
	slices.Sort(list)
	return list
}
