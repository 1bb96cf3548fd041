package renames

import (
	"fmt"
	"slices"
	"testing"
	"time"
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

func TestOriginsKeepTheFirstTime(t *testing.T) {
	var o Origins
	first := time.Unix(100, 0)
	seen := first.Add(time.Second)
	o.Emptied(1, "a", first)
	o.Replaced(1, "a", seen.Add(time.Second)) // a new file has the name by now
	if o.AnyLeftAfter(seen) || o.LeftAfter(1, seen) {
		t.Error("an inode that was noted twice needs more events")
	}
	o.Replaced(2, "b", seen)
	if !o.AnyLeftAfter(seen) || !o.LeftAfter(2, seen) {
		t.Error("an inode that has just left needs no events")
	}
}

func TestOriginsCountEmptyPaths(t *testing.T) {
	var o Origins
	for _, step := range []struct {
		name string
		do   func()
		want bool
	}{
		{"replaced", func() { o.Replaced(1, "a", time.Time{}) }, false},
		{"emptied", func() { o.Emptied(1, "a", time.Time{}) }, true},
		{"emptied again", func() { o.Emptied(1, "a", time.Time{}) }, true},
		{"forgotten", func() { o.Forget(1) }, false},
		{"another emptied", func() { o.Emptied(2, "b", time.Time{}) }, true},
		{"published", func() { o.Keep(func(uint64, string) bool { return false }) }, false},
	} {
		if step.do(); o.AnyEmptied() != step.want {
			t.Errorf("%s: AnyEmptied is %v", step.name, !step.want)
		}
	}
}
