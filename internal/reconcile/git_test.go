package reconcile

import (
	"testing"

	"resonate/merkle"
)

// gitVersion returns a node's version with new content, under a lock and at a time that grow with the node's number.
func gitVersion(synced *merkle.Entry, node byte) *merkle.Entry {
	attrs := merkle.Attributes{Kind: merkle.File, Size: 1, MTime: int64(node), Content: merkle.Hash{node}}
	return Publish(synced, &attrs, Author{Node: merkle.NodeID{node}, Stamp: 1, Token: merkle.Token{Generation: uint64(node)}})
}

func TestRefreshedIndexYieldsInAnyOrder(t *testing.T) {
	base := gitVersion(nil, 1)
	commit := gitVersion(base, 2)
	commit.Version.Token = merkle.Token{}
	versions := []*merkle.Entry{commit, Refreshed(gitVersion(base, 3), base), Refreshed(gitVersion(base, 4), base)}
	var first *merkle.Entry
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		mine := base
		for _, i := range order {
			f := Facts{Path: "r/.git/index", LocalState: LocalState{Synced: mine}, Incoming: Incoming{Entry: versions[i]}}
			plan := f.Plan()
			if mine = plan.Entry; plan.Copy != nil {
				t.Errorf("order %v: got a conflict copy, want none", order)
			}
		}
		if first == nil {
			first = mine
		}
		if mine.Content != commit.Content || !merkle.SameEntry(mine, first) {
			t.Errorf("order %v: got %+v, want the commit's index as %+v", order, mine, first)
		}
	}
}

func TestGitFilesKeepTheirCopies(t *testing.T) {
	base := gitVersion(nil, 1)
	for path, want := range map[string]struct{ copied, merged bool }{
		".git/refs/heads/main": {true, false}, ".git/packed-refs": {true, false}, ".git/index": {true, false},
		".git/config": {true, true}, ".git/FETCH_HEAD": {}, ".git/refs/remotes/origin/main": {},
	} {
		f := Facts{
			Path: path, Node: Node{Policy: KeepLatest}, Incoming: Incoming{Entry: gitVersion(base, 3)},
			LocalState: LocalState{Synced: gitVersion(base, 2), OnDisk: merkle.File, Merges: true},
		}
		if plan := f.Plan(); (plan.Copy != nil) != want.copied || f.MayMerge(plan) != want.merged {
			t.Errorf("%s: got copied %v, merged %v, want %+v", path, plan.Copy != nil, f.MayMerge(plan), want)
		}
	}
}

func TestIndexYieldsToTheCommitter(t *testing.T) {
	base := gitVersion(nil, 1)
	committed, staged := gitVersion(base, 2), gitVersion(base, 3)
	winner := func(e, loser *merkle.Entry) *merkle.Entry {
		v := e.Version
		v.Vector = v.Vector.Join(loser.Version.Vector)
		return e.WithVersion(v)
	}
	for _, row := range []struct {
		name         string
		index, other *merkle.Entry
		committer    byte
		want         bool
	}{
		{"the staged index has won", winner(staged, committed), committed, 2, true},
		{"the committer's index has won", winner(committed, staged), staged, 2, false},
		{"the committer has made neither", winner(staged, committed), committed, 4, false},
		{"the contents are equal", winner(staged, committed), staged, 2, false},
		{"there is no index", nil, committed, 2, false},
	} {
		if got := IndexYields(row.index, row.other, merkle.NodeID{row.committer}); got != row.want {
			t.Errorf("%s: got %t, want %t", row.name, got, row.want)
		}
	}
}
