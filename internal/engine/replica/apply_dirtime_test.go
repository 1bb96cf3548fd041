package replica

import (
	"fmt"
	"os"
	"testing"
	"time"

	"resonate/merkle"
)

// dirTime returns the mtime of a directory once the node has set all that are due.
func (n *node) dirTime(dir string) time.Time {
	n.t.Helper()
	until(n.t, "the times of directories are set", func() (done bool) {
		n.inLoop(func(r *Replica) { done = r.paths.count(mtimeDue) == 0 })
		return done
	})
	info, err := os.Stat(n.path(dir))
	if err != nil {
		n.t.Fatal(err)
	}
	return info.ModTime()
}

// TestDirectoryTimeFollowsItsNames changes each directory in another way after a first sync, which keeps their times.
func TestDirectoryTimeFollowsItsNames(t *testing.T) {
	t.Parallel()
	old := time.Unix(1_600_000_000, 0)
	cases := []struct {
		dir    string
		change func(a, b *node)
		moves  bool
	}{
		{"added", func(a, _ *node) { a.write("added/new", "new") }, true},
		{"removed", func(a, _ *node) { a.remove("removed/f") }, true},
		{"renamed", func(a, _ *node) { a.rename("renamed/f", "renamed/g") }, true},
		{"moved-in", func(a, _ *node) { a.rename("old", "moved-in/old") }, true},
		{"replaced", func(a, _ *node) { a.rename("other", "replaced/f") }, true},
		{"subdirectory", func(a, _ *node) { a.write("subdirectory/d/f", "new") }, true},
		{"edited", func(a, _ *node) { a.appendTo("edited/f") }, false},
		{"added-here", func(a, b *node) {
			b.write("added-here/new", "new")
			settled(t, a, b)
			a.appendTo("added-here/f")
		}, true},
	}
	base := tree{"old": "old", "other": "other"}
	for _, c := range cases {
		base[c.dir+"/f"] = c.dir
	}
	a, b := newNode(t, "a", base), startNode(t, "b", nil)
	for _, c := range cases {
		if err := os.Chtimes(a.path(c.dir), old, old); err != nil {
			t.Fatal(err)
		}
	}
	a.start()
	connect(a, b)
	holds(t, base, a, b)
	for _, c := range cases {
		if got := b.dirTime(c.dir); !got.Equal(old) {
			t.Errorf("after the first sync, %s is dated %v, want %v", c.dir, got, old)
		}
		entry := a.entry(c.dir)
		c.change(a, b)
		settled(t, a, b)
		if got := b.dirTime(c.dir); got.After(old) != c.moves {
			t.Errorf("%s is dated %v; want a later time: %v", c.dir, got, c.moves)
		}
		if !merkle.SameEntry(entry, b.entry(c.dir)) {
			t.Errorf("%s has got a new version", c.dir)
		}
	}
}

func TestDirectoryTimeFollowsFilesThatAreNotDownloaded(t *testing.T) {
	t.Parallel()
	old := time.Unix(1_600_000_000, 0)
	a, b := newNode(t, "a", tree{"added/f": "1", "removed/f": "2", "edited/f": "3"}), newNode(t, "b", nil)
	for _, dir := range []string{"added", "removed", "edited"} {
		if err := os.Chtimes(a.path(dir), old, old); err != nil {
			t.Fatal(err)
		}
	}
	b.o.Lazy = true
	a.start()
	b.start()
	connect(a, b)
	settled(t, a, b)
	times := func() string {
		return fmt.Sprint(b.dirTime("added").After(old), b.dirTime("removed").After(old), b.dirTime("edited").After(old))
	}
	if got, want := times(), "false false false"; got != want {
		t.Errorf("later times after the first sync: got %s, want %s", got, want)
	}
	a.write("added/new", "new")
	a.remove("removed/f")
	a.appendTo("edited/f")
	settled(t, a, b)
	if got, want := times(), "true true false"; got != want {
		t.Errorf("later times: got %s, want %s", got, want)
	}
}

// TestDirectoryTimeIsSetWhenWaitReturns stands for tar after "resonate wait": it fails if a directory changes under it.
func TestDirectoryTimeIsSetWhenWaitReturns(t *testing.T) {
	t.Parallel()
	old := time.Unix(1_600_000_000, 0)
	a, b := newNode(t, "a", tree{"d/e/f": "1"}), newNode(t, "b", nil)
	if err := os.Chtimes(a.path("d"), old, old); err != nil {
		t.Fatal(err)
	}
	b.o.Lazy = true
	a.start()
	b.start()
	connect(a, b)
	until(t, "b has heard of the file", func() bool { return b.entry("d/e/f") != nil })
	if err := b.r.Load().Wait(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(b.path("d"))
	if err != nil {
		t.Fatal(err)
	}
	if !info.ModTime().Equal(old) {
		t.Errorf("the directory is dated %v, want %v", info.ModTime(), old)
	}
}

// appendTo edits a file in place.
func (n *node) appendTo(p string) {
	n.t.Helper()
	f, err := os.OpenFile(n.path(p), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		n.t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString("more"); err != nil {
		n.t.Fatal(err)
	}
}
