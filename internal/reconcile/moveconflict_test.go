package reconcile

import (
	"testing"

	"resonate/merkle"
)

// movingNodes returns nodes that have all seen what movingPair has, and share a clock.
func movingNodes(count int) (nodes []*movingNode) {
	for i := range count {
		n, _ := movingPair()
		if n.Self = (merkle.NodeID{byte(i + 1)}); i > 0 {
			n.clock = nodes[0].clock
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// hear takes the notes that n lacks of a peer's, as a daemon does. It reports whether there were any.
func (n *movingNode) hear(peer *movingNode) (heard bool) {
	for _, note := range peer.Notes.Sorted() {
		if n.Notes.Get(note.Path) != nil {
			continue
		}
		switch plan := Follow(note, n.Follower); plan.Verdict {
		case Rename:
			n.Carrier(note).carryAll(n.Tree.Put)
		case GiveWay:
			*n.clock++
			made := NewNote(n.Tree, plan.From, note.To, Author{Node: n.Self, Stamp: *n.clock}, n.Seen, n.Seen).AsGivingWay(note)
			own := ParseNote(made.Path, made.Entry)
			n.Carrier(own).carryAll(n.Tree.Put)
			n.Notes.Put(own)
		}
		n.Notes.Put(note)
		heard = true
	}
	return heard
}

func TestRenamesCompose(t *testing.T) {
	type deed struct {
		node  int
		steps string
	}
	for _, c := range []struct {
		name  string
		deeds []deed
		want  string
	}{
		{"three rivals", []deed{{0, "mv D A"}, {1, "mv D B"}, {2, "mv D C"}}, "C/a"},
		{"of a file", []deed{{0, "mv f a"}, {1, "mv f b"}, {2, "mv f c"}}, "c"},
		{"the first goes on", []deed{{0, "mv D A"}, {1, "mv D B"}, {0, "mv A X"}}, "X/a"},
		{"a chain loses", []deed{{0, "mv D A; mv A X"}, {1, "mv D B"}}, "B/a"},
		{"taken back later", []deed{{0, "mv D A"}, {1, "mv D B"}, {0, "mv A D"}}, "D/a"},
		{"taken back earlier", []deed{{0, "mv D A; mv A D"}, {1, "mv D B"}}, "B/a"},
	} {
		for _, order := range [][]int{{0, 1, 2, 3}, {3, 2, 1, 0}, {1, 3, 0, 2}, {3, 0, 1, 2}} {
			nodes := movingNodes(len(order))
			for _, d := range c.deeds {
				nodes[d.node].do(d.steps)
			}
			for heard := true; heard; {
				heard = false
				for _, i := range order {
					for _, j := range order {
						heard = nodes[i].hear(nodes[j]) || heard
					}
				}
			}
			for i, n := range nodes {
				if !n.Tree.Get(c.want).Live() || len(contentsOf(n.Tree)) != 3 {
					t.Errorf("%s, in the order %v: node %d does not have %s, and each file once", c.name, order, i, c.want)
				}
			}
		}
	}
}

// TestCompetingMovesMeetAtOneName has the first node give way to the second, and compares their versions of B/a.
func TestCompetingMovesMeetAtOneName(t *testing.T) {
	const neither = -1
	for _, c := range []struct {
		first, second string
		yields        int
	}{
		{"mv D A; put A/a", "mv D B", 1},
		{"put D/a; mv D A; mv A X", "mv D B", 1},
		{"mv D A", "mv D B; put B/a", 0},
		{"mv D A", "mv D X; mv X D; put D/a; mv D B", 0},
		{"mv D A; put A/a", "mv D B; put B/a", neither},
		{"put D/a; mv D A", "put D/a; mv D B", neither},
	} {
		nodes := movingNodes(2)
		nodes[0].do(c.first)
		nodes[1].do(c.second)
		nodes[0].hear(nodes[1])
		versions := map[int]*merkle.Entry{0: nodes[0].Tree.Get("B/a"), 1: nodes[1].Tree.Get("B/a")}
		if got := nodes[0].Notes.Superseded("B/a", versions[0], versions[1]); got != versions[c.yields] {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestJoinWithATombstoneSupersedesNoEdit(t *testing.T) {
	nodes := movingNodes(2)
	editor, other := nodes[0], nodes[1]
	editor.do("put D/a; mv D A")
	other.do("mv D X; mv X D")
	other.Tree.Put("D/a", Merge("D/a", other.Tree.Get("D/a"), editor.Tree.Get("D/a")).Entry)
	other.do("put D/a")
	editor.hear(other)
	if e := editor.Notes.Superseded("D/a", editor.Tree.Get("D/a"), other.Tree.Get("D/a")); e != nil {
		t.Errorf("the edit of %v is replaced without a conflict copy", e.Version.Author)
	}
}

func TestEditFollowsARenameBack(t *testing.T) {
	mover, editor := movingPair()
	mover.do("mv D N")
	editor.do("put D/a")
	edit := editor.Tree.Get("D/a")
	editor.hear(mover)
	editor.do("put N/a")
	*editor.clock++
	editor.Tree.Put("D/a", Keep(editor.Tree.Get("D/a"), edit, Author{Node: editor.Self, Stamp: *editor.clock}))
	if plan := Follow(mover.do("mv N D"), editor.Follower); plan.Verdict != Rename {
		t.Errorf("with a later tombstone at the first name, the plan is %+v", plan)
	}
}

func TestDeletedFileDoesNotStopARenameBack(t *testing.T) {
	a, b := movingPair()
	a.do("rm D/a; mv D N; mv N D")
	if followed := FollowAll(a.Notes.Sorted(), b.Follower, b.Tree.Put); len(followed) != 2 {
		t.Fatalf("%d of 2 moves are followed", len(followed))
	}
	if plan := Merge("D/a", b.Tree.Get("D/a"), a.Tree.Get("D/a")); plan.Entry == nil || plan.Entry.Live() || plan.Copy != nil {
		t.Errorf("the file is not deleted: %+v", plan)
	}
}

func TestEditThatHasOvertakenARenameBackFollowsTheNext(t *testing.T) {
	nodes := movingNodes(3)
	mover, editor, follower := nodes[0], nodes[1], nodes[2]
	editor.do("put D/n")
	follower.Tree.Put("D/n", editor.Tree.Get("D/n"))
	follower.Seen = follower.Seen.With(editor.Self, *editor.clock)
	mover.do("mv D N; mv N D")
	follower.hear(mover)
	mover.Tree.Put("D/n", editor.Tree.Get("D/n"))
	if plan := Follow(mover.do("mv D X"), follower.Follower); plan.Verdict != Rename {
		t.Errorf("the plan is %+v", plan)
	}
}
