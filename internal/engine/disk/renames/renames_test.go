package renames

import (
	"fmt"
	"slices"
	"testing"
)

func TestGroups(t *testing.T) {
	var g Groups
	g.Join("d/x", "d")
	g.Join("d/y", "d")
	g.Join("new/z", "new") // no file has moved here
	if g.HasRename() {
		t.Error("HasRename without a rename")
	}
	g.Rename("a", "b")
	g.Rename("b", "a")
	g.Rename("log.1", "log.2")
	g.Rename("log", "log.1")
	g.Rename("e", "d/x")
	groups := g.WithRenames()
	for _, paths := range groups {
		slices.Sort(paths)
	}
	if got, want := fmt.Sprint(groups), "[[a b] [log log.1 log.2] [d d/x d/y e]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
