package dryrun

import (
	"slices"
	"testing"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

func TestCompareFollowsNotes(t *testing.T) {
	var tree merkle.Tree
	tree.Put("f", synced)
	by := reconcile.Author{Node: merkle.NodeID{2}, Stamp: 2}
	n := reconcile.NewNote(&tree, "f", "g", by, nil, nil)
	moved := []Item{{Path: n.Path, Entry: n.Entry}, deleted("f", 2), {Path: "g", Entry: reconcile.Moved(synced, nil, by), Found: &synced.Attributes}}
	aside := Item{Path: "f", Entry: synced, Ignored: true, Lacking: true, Aside: true}
	for _, c := range []struct {
		name, mode string
		old        bool
		item       Item
		want       []string
	}{
		{name: "unchanged", item: unchanged("f"), want: []string{"rename here f", "same g"}},
		{name: "edited", item: edited("f", 1, "1\n2\n3\n4\nb\n"), want: []string{"rename here f", "send g"}},
		{name: "rewritten", item: edited("f", 1, "another text"), want: []string{"send f", "receive g"}},
		{name: "set aside", item: aside, want: []string{"unknown f", "unknown g"}},
		{name: "send-only", mode: modeSend, item: unchanged("f"), want: []string{"differs f here", "differs g here"}},
		{name: "relayed by a release", old: true, item: unchanged("f"), want: []string{"delete here f", "receive g"}},
	} {
		there := received(t, sent(t, listingOf(Header{Node: &Node{Moves: !c.old}}, 2, moved...)))
		got, err := changes(listingOf(Header{Mode: c.mode, Node: &Node{Moves: true}}, 1, c.item), there)
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}
