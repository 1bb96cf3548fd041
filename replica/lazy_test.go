package replica

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"resonate/beneath"
	"resonate/merkle"
)

// startLazy starts a node that fetches what is read.
func startLazy(t testing.TB, name string) *node {
	t.Helper()
	n := newNode(t, name, nil)
	n.o.Lazy = true
	n.start()
	return n
}

// elsewhere returns the names of the files that the node's mount shows and its folder does not have.
func (n *node) elsewhere(dir string) []string {
	n.t.Helper()
	names := n.replica().ElsewhereIn(dir)
	slices.Sort(names)
	return names
}

func (n *node) fetch(path string) {
	n.t.Helper()
	if err := n.replica().Fetch(n.t.Context(), path); err != nil {
		n.t.Fatalf("fetch %s: %v", path, err)
	}
}

// TestFilesComeWhenTheyAreRead starts a lazy node beside a full one: names are there at once, contents when somebody
// asks for them, and all of them once the node is not lazy any more.
func TestFilesComeWhenTheyAreRead(t *testing.T) {
	t.Parallel()
	base := tree{"f": "one", "d/g": "two", "d/e/h": "three", "d/link": "-> g", "empty": "", "d/.resonateignore": "*.o\n"}
	a, b := startNode(t, "a", base), startLazy(t, "b")
	connect(a, b)
	until(t, "b knows all names", func() bool {
		return slices.Equal(b.elsewhere("d"), []string{"g"}) && slices.Equal(b.elsewhere("d/e"), []string{"h"})
	})
	settled(t, a, b)
	here := tree{"d/e/": "", "d/link": "-> g", "empty": "", "d/.resonateignore": "*.o\n"}
	eventually(t, "b has names alone", func() string { return b.tree().diff(here) })
	b.fetch("d/g")
	here["d/g"] = "two"
	eventually(t, "b has what was read", func() string { return b.tree().diff(here) })
	a.write("f", "one more")
	a.write("d/g", "two more")
	here["d/g"] = "two more"
	eventually(t, "b has the new version of what it has", func() string { return b.tree().diff(here) })
	settled(t, a, b)
	b.end()
	b.o.Lazy = false
	b.start()
	base["f"], base["d/g"] = "one more", "two more"
	holds(t, base, a, b)
}

// TestAwaitsWhoKeepsIt has what was written wait for a peer that has the content, where another one knows the name
// alone.
func TestAwaitsWhoKeepsIt(t *testing.T) {
	t.Parallel()
	a, b, c := startNode(t, "a", tree{"empty": ""}), startLazy(t, "b"), startNode(t, "c", nil)
	connect(a, b)
	settled(t, a, b) // the folder is shared with one node at a time
	connect(a, c)
	settled(t, a, b, c) // so they are connected
	goOn := make(chan struct{})
	c.once("fetch.complete", func() { <-goOn })
	a.write("f", strings.Repeat("some text\n", 10_000)) // more than travels with the name
	settled(t, a)
	reached := make(chan error, 1)
	go func() { reached <- a.replica().AwaitReach(context.Background(), "f", ReachPeer) }()
	until(t, "the lazy peer knows the name", func() bool { return len(b.elsewhere("")) == 1 })
	settled(t, a, b)
	select {
	case err := <-reached:
		close(goOn)
		t.Fatalf("it returned (%v) before anybody else had the content", err)
	default:
	}
	close(goOn)
	if err := <-reached; err != nil {
		t.Error(err)
	}
}

// TestNobodyHasIt reads a file while nobody is connected who has it.
func TestNobodyHasIt(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "one"}), startLazy(t, "b")
	w := connect(a, b)
	until(t, "b knows the name", func() bool { return len(b.elsewhere("")) == 1 })
	settled(t, a, b)
	w.cut()
	if err := b.replica().Fetch(t.Context(), "f"); !errors.Is(err, ErrElsewhere) {
		t.Errorf("got %v, want %v", err, ErrElsewhere)
	}
	read := make(chan error)
	go func() { read <- b.replica().Fetch(context.Background(), "f") }()
	w.restore()
	if err := <-read; err != nil {
		b.fetch("f") // it took longer than a program waits
	}
}

// TestWhatIsElsewhereIsNotDeleted does in the plain folder of a lazy node what takes directories away in which files
// are that it does not have.
func TestWhatIsElsewhereIsNotDeleted(t *testing.T) {
	t.Parallel()
	base := tree{"d/here": "1", "d/away": "2", "d/e/away": "3", "all/away": "4"}
	for _, row := range []struct {
		name string
		do   func(b *node)
		want tree
	}{
		{"a directory is removed", func(b *node) { b.remove("d") }, tree{"d/away": "2", "d/e/away": "3", "all/away": "4"}},
		{"one with nothing here", func(b *node) { b.remove("all") }, base},
		{"a directory leaves in one moment", func(b *node) { b.takeOut("d") }, tree{"d/away": "2", "d/e/away": "3", "all/away": "4"}},
		{"a directory is renamed", func(b *node) { b.rename("d", "f") }, tree{"f/here": "1", "f/away": "2", "f/e/away": "3", "all/away": "4"}},
		{"a file is made under the name of one", func(b *node) { b.write("d/away", "2") }, base},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", base), startLazy(t, "b")
			connect(a, b)
			until(t, "b knows all names", func() bool {
				return len(b.elsewhere("d")) == 2 && len(b.elsewhere("all")) == 1 && len(b.elsewhere("d/e")) == 1
			})
			b.fetch("d/here")
			settled(t, a, b)
			row.do(b)
			settled(t, b)
			settled(t, a, b)
			eventually(t, "a has what is wanted", func() string { return a.tree().diff(row.want) })
			for p := range row.want {
				dir, _ := merkle.SplitPath(p)
				until(t, dir+" is there, for the mount to list", func() bool {
					info, err := os.Stat(b.path(dir))
					return err == nil && info.IsDir()
				})
				b.fetch(p)
			}
			eventually(t, "b has it, too", func() string { return b.tree().diff(row.want) })
			settled(t, a, b)
			if d := a.tree().diff(row.want); d != "" {
				t.Errorf("after that, at a: %s", d)
			}
		})
	}
}

// TestEmptiedElsewhere cuts a file to nothing while nobody is there who has it, and kills the node right after that.
func TestEmptiedElsewhere(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "one", "g": "two"}), startLazy(t, "b")
	w := connect(a, b)
	until(t, "b knows the names", func() bool { return len(b.elsewhere("")) == 2 })
	settled(t, a, b)
	w.cut()
	if was, err := b.replica().EmptyElsewhere("f"); !was || err != nil {
		t.Fatalf("got %v, %v", was, err)
	}
	if was, err := b.replica().EmptyElsewhere("f"); was || err != nil {
		t.Errorf("again: got %v, %v", was, err)
	}
	b.kill()
	b.start()
	w.restore()
	eventually(t, "it is empty", func() string { return a.tree().diff(tree{"f": "", "g": "two"}) })
	settled(t, a, b)
}

// TestKilledWhileEmptying kills the node before and after it has put an empty file where one is elsewhere. A program
// writes to what is there before the node looks.
func TestKilledWhileEmptying(t *testing.T) {
	t.Parallel()
	for label, want := range map[beneath.Label]string{"ondemand.empty": "one", "publish.intent": "new"} {
		t.Run(string(label), func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", tree{"f": "one"}), startLazy(t, "b")
			w := connect(a, b)
			until(t, "b knows the name", func() bool { return len(b.elsewhere("")) == 1 })
			settled(t, a, b)
			w.cut()
			b.on(label, func() error {
				b.dead.Store(true)
				return errKilled
			})
			b.replica().EmptyElsewhere("f")
			b.kill()
			b.on(label, nil)
			if want == "new" {
				writeFile(t, b.path("f"), want)
			}
			b.start()
			w.restore()
			eventually(t, "what is there is there", func() string { return a.tree().diff(tree{"f": want}) })
			settled(t, a, b)
			if diff := a.tree().diff(tree{"f": want}); diff != "" {
				t.Errorf("somebody else has made something: %s", diff)
			}
			if got := b.history(); len(got) > 0 {
				t.Errorf("the history has %q", got)
			}
		})
	}
}
