package reconcile

import (
	"slices"
	"strings"
	"testing"

	"resonate/merkle"
)

func TestSplits(t *testing.T) {
	for _, row := range []struct{ name, moves, live, want string }{
		{"renamed", "A a b", "b", ""},
		{"the old name is back", "A a b", "a b", "a=b"},
		{"only its contents are", "A a b", "a/f b", "a=b"},
		{"a chain", "A a d/b, A d e", "a e/b", "a=e/b"},
		{"trashed later", "A a b, A b .Trash/b", "a .Trash/b", ""},
		{"renamed back", "A a b, A b a", "a", ""},
		{"renamed back, and a new one made", "A a b, A b a withdrawn", "a b", ""},
		{"saved with a backup", "A a a~ withdrawn", "a a~", ""},
		{"two new names", "A a x, B a y", "x y", "x=y"},
		{"one has given way", "A a x, B a y, A x y withdrawn", "x y", ""},
	} {
		var tree merkle.Tree
		var notes MoveNotes
		for i, move := range strings.Split(row.moves, ", ") {
			words := strings.Fields(move)
			n := NewNote(&tree, words[1], words[2], Author{Node: merkle.NodeID{move[0]}, Stamp: merkle.Stamp(i + 1)}, nil, nil)
			if len(words) > 3 {
				n = n.Withdraw(merkle.Version{Author: n.By.Node, Stamp: 99})
			}
			tree.Put(n.Path, n.Entry)
			notes.PutShared(&tree, n)
		}
		for path := range strings.FieldsSeq(row.live) {
			tree.Put(path, Publish(nil, &merkle.Attributes{Kind: merkle.Dir}, Author{Node: merkle.NodeID{1}, Stamp: 1}))
		}
		var got []string
		for _, s := range notes.Splits(&tree, func(*MoveNote) bool { return true }) {
			if s.In(&tree) {
				got = append(got, s.Old+"="+s.New)
			}
		}
		if in := notes.SplitsIn(&tree, func(*MoveNote) bool { return true }); len(in) != len(got) {
			t.Errorf("%s: SplitsIn returns %v, want %q", row.name, in, got)
		}
		if !slices.Equal(got, strings.Fields(row.want)) {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}
