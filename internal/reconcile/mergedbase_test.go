package reconcile

import (
	"slices"
	"testing"

	"resonate/merkle"
)

func TestEqualMergesAreABase(t *testing.T) {
	a, b := merkle.NodeID{1}, merkle.NodeID{2}
	text := func(n byte) *merkle.Attributes {
		return &merkle.Attributes{Kind: merkle.File, Size: 1, Content: merkle.Hash{n}}
	}
	edit := func(e *merkle.Entry, node merkle.NodeID, n byte) *merkle.Entry {
		return Publish(e, text(n), Author{Node: node, Stamp: merkle.Stamp(n)})
	}
	first := edit(nil, a, 1)
	ofA, ofB := edit(first, a, 2), edit(first, b, 3)
	mergeA := Rebase(ofA, ofB, text(4), Author{Node: a, Stamp: 4})
	mergeB := Rebase(ofB, ofA, text(4), Author{Node: b, Stamp: 4})
	before := []*merkle.Entry{first, ofA, Joint(ofA, ofB, mergeA), ofB}
	for name, c := range map[string]struct {
		mine   []*merkle.Entry
		theirs *merkle.Entry
		want   byte
	}{
		"an edit here":              {[]*merkle.Entry{edit(mergeA, a, 5)}, mergeB, 4},
		"an edit there":             {[]*merkle.Entry{mergeA}, edit(mergeB, b, 5), 4},
		"after the merges have met": {[]*merkle.Entry{EqualBase(mergeA, mergeB), join(mergeA, mergeB)}, edit(mergeB, b, 5), 4},
		"the other has not merged":  {[]*merkle.Entry{mergeA}, edit(ofB, b, 5), 3},
	} {
		if got := Base(slices.Concat(before, c.mine), c.theirs); got == nil || got.Content[0] != c.want {
			t.Errorf("%s: got the base %v, want the text %d", name, got, c.want)
		}
	}
}
