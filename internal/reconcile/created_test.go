package reconcile

import (
	"fmt"
	"slices"
	"testing"

	"resonate/merkle"
)

// emptied returns an entry in the notation of the tables, but without content. If created is set, it was made so.
func emptied(t *testing.T, text string, created bool) *merkle.Entry {
	e := entry(t, text)
	if e.Size, e.Content = 0, (merkle.BlockList{}).Root(); created {
		e.Version.Created.Component = e.Version.Origin()
	}
	return e
}

func TestEmptyNewFileYields(t *testing.T) {
	locked, uncertain := emptied(t, "z A2", true), emptied(t, "z A2 O1", true)
	locked.Version.Locked, uncertain.Version.Created.Uncertain = merkle.Locked, true
	chmodded := entry(t, "b! B3 O1")
	chmodded.Version.Content = merkle.Component{Node: node('O'), Stamp: 1}
	for _, c := range []struct {
		name, path     string
		empty, written *merkle.Entry
		yields         bool
	}{
		{"nothing in common", path, emptied(t, "z A2 #9", false), entry(t, "b B2"), true},
		{"after a deletion", path, emptied(t, "z A2 O1 #9", true), entry(t, "b B2 O1"), true},
		{"emptied", path, emptied(t, "z A2 O1", false), entry(t, "b B2 O1"), false},
		{"perhaps emptied", path, uncertain, entry(t, "b B2 O1"), false},
		{"in place of that content", path, emptied(t, "z A2 O1", true), chmodded, false},
		{"locked", path, locked, entry(t, "b B2"), false},
		{"a rollback journal", "db-journal", emptied(t, "z A2", true), entry(t, "b B2"), false},
		{"a reader's log", "db-wal", emptied(t, "z A2", true), entry(t, "b B2"), true},
		{"in a repository", ".git/packed-refs", emptied(t, "z A2", true), entry(t, "b B2"), false},
	} {
		here, there := Merge(c.path, c.empty, c.written), Merge(c.path, c.written, c.empty)
		if yields := here.Entry.Size > 0 && here.Copy == nil; yields != c.yields {
			t.Errorf("%s: the empty file yields: %v, want %v", c.name, yields, c.yields)
		}
		if !merkle.SameEntry(here.Entry, there.Entry) || here.Copy != there.Copy {
			t.Errorf("%s: one node gets %+v, the other %+v", c.name, here, there)
		}
	}
}

// releasedTake is replica.take as release 0.5 has it, whose joins also lose Version.Created.
func (r *replica) releasedTake(path string, theirs *merkle.Entry) {
	mine := r.at[path]
	if mine == nil || theirs.Version.Vector.Compare(mine.Version.Vector) == merkle.After {
		r.put(path, theirs)
		return
	}
	if theirs.Version.Vector.Compare(mine.Version.Vector) == merkle.Before {
		return
	}
	winner, loser := mine, theirs
	if beats(theirs, mine) {
		winner, loser = theirs, mine
	}
	joined := join(winner, loser)
	if joined != winner {
		joined.Version.Created = merkle.Creation{}
	}
	if r.put(path, joined); needsCopy(winner, loser) {
		r.releasedTake(ConflictPath(path, loser), loser)
	}
}

// TestEmptyFileConvergesWithARelease has a current node and one of a release resolve the conflict at once. In each
// round both take what the other had, as when their messages cross.
func TestEmptyFileConvergesWithARelease(t *testing.T) {
	for _, empty := range []string{"a A2", "z A2", "a A2 #9", "z A2 O1", "a A2 O1"} {
		for _, first := range []int{0, 1} {
			var nodes [2]replica
			written := entry(t, "m B2 O1")
			nodes[first].put(path, emptied(t, empty, true))
			nodes[1-first].put(path, written)
			for range 3 {
				var steps []func()
				for p, e := range nodes[1].at {
					steps = append(steps, func() { nodes[0].take(p, e) })
				}
				for p, e := range nodes[0].at {
					steps = append(steps, func() { nodes[1].releasedTake(p, e) })
				}
				for _, step := range steps {
					step()
				}
			}
			name := fmt.Sprintf("%q at node %d", empty, first)
			if !nodes[0].equal(&nodes[1]) {
				t.Errorf("%s: the nodes have %s and %s", name, word(nodes[0].at[path]), word(nodes[1].at[path]))
			}
			if word(nodes[0].at[path]) != "m" && nodes[0].at[ConflictPath(path, written)] == nil {
				t.Errorf("%s: the text is lost", name)
			}
		}
	}
}

func TestCreationIsPassedOn(t *testing.T) {
	by := func(stamp merkle.Stamp) Author { return Author{Node: node('A'), Stamp: stamp} }
	e := Publish(entry(t, "gone A1"), attributes(t, "a"), by(2))
	e.Version.Created.Uncertain = true
	want := merkle.Creation{Node: node('A'), Stamp: 2, Uncertain: true}
	other := entry(t, "b B1")
	for name, next := range map[string]*merkle.Entry{
		"edit":       Publish(e, attributes(t, "b"), by(3)),
		"deletion":   Publish(e, nil, by(3)),
		"moved over": MovedOver(other, e, by(3)),
		"reasserted": Reassert(e, by(3)),
		"kept":       Keep(e, other, by(3)),
		"rebased":    Rebase(other, e, attributes(t, "c"), by(3)),
	} {
		decoded, err := merkle.DecodeEntry(next.Append(nil))
		if err != nil {
			t.Fatal(err)
		}
		var tree merkle.Tree
		if tree.Put(path, decoded); tree.Get(path).Version.Created != want {
			t.Errorf("%s: got %+v, want %+v", name, tree.Get(path).Version.Created, want)
		}
	}
}

func TestAnotherFileIsNoSplit(t *testing.T) {
	for _, uncertain := range []bool{false, true} {
		a, b := movingPair()
		a.do("mv f g")
		b.do("rm f; put f")
		e := b.Tree.Get("f")
		e.Version.Created.Uncertain = uncertain
		a.Tree.Put("f", Merge("f", a.Tree.Get("f"), e).Entry)
		splits := a.Notes.Splits(a.Tree, func(*MoveNote) bool { return true })
		if listed := slices.ContainsFunc(splits, func(s Split) bool { return s.In(a.Tree) }); listed != uncertain {
			t.Errorf("uncertain: %v: got %v", uncertain, splits)
		}
	}
}

func TestFillingStillReplacesWhatWasNotSeen(t *testing.T) {
	empty, text := emptied(t, "a A1", true), attributes(t, "b")
	if !Fills(empty, text) || Fills(empty, nil) || Fills(empty, attributes(t, "dir")) || Fills(entry(t, "a A1"), text) {
		t.Error("only a file in place of an empty one fills it")
	}
	if !Unseen(empty, 0, text) {
		t.Error("a file that was made without the synced one passes for its edit")
	}
}
