package replica

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// A lazy node renames a file while its peer is away. The peer must end up with the new name, whichever happens first:
// it asks for the content, it is asked for it, or the lazy node is killed.
func TestRenameOfAFileThatIsNotDownloadedReachesThePeer(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a long one\n", 20_000)
	for _, row := range []struct {
		name string
		then func(b *node)
		old  bool // the peer does not look for the content among what it is about to delete, as earlier versions
	}{
		{"and read", func(b *node) { b.fetch("h"); b.fetch("e/x") }, false},
		{"and killed", func(b *node) { b.kill(); b.start() }, false},
		{"beside an earlier version", func(*node) {}, true},
		{"and killed, beside an earlier version", func(b *node) { b.kill(); b.start() }, true},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := newNode(t, "a", tree{"f": "one", "d/x": "two", "d/y/long": long, "stays": "three"}), startLazy(t, "b")
			a.tune = func(r *Replica) { r.search.noSearch = row.old }
			a.start()
			w := connect(a, b)
			until(t, "b knows all names", func() bool {
				return len(b.elsewhere("")) == 2 && len(b.elsewhere("d")) == 1 && len(b.elsewhere("d/y")) == 1
			})
			settled(t, a, b)
			w.cut()
			for _, names := range [][2]string{{"f", "g"}, {"g", "h"}, {"d", "e"}} {
				if err := b.replica().Rename(t.Context(), names[0], names[1]); err != nil {
					t.Fatal(err)
				}
			}
			if row.old {
				row.then(b)
			}
			a.write("stays", "three, and more") // the trees are not the same
			settled(t, a)
			w.restore()
			if !row.old {
				row.then(b)
			}
			want := tree{"h": "one", "e/x": "two", "e/y/long": long, "stays": "three, and more"}
			eventually(t, "the peer has all of it under the new names", func() string { return a.tree().diff(want) })
			settled(t, a, b)
			until(t, "the old names are forgotten", func() (none bool) {
				b.inLoop(func(r *Replica) { none = len(r.notes.Own()) == 0 })
				return none
			})
		})
	}
}

// The deletion of the old name has come first, so the content of a renamed file is only in the peer's history.
func TestRenamedFileThatIsNotDownloadedComesFromTheHistory(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a long one\n", 20_000)
	a, b := startNode(t, "a", tree{"f": "one", "g": "two", "long": long}), startLazy(t, "b")
	w := connect(a, b)
	until(t, "b knows all names", func() bool { return len(b.elsewhere("")) == 3 })
	settled(t, a, b)
	w.cut()
	for _, name := range []string{"f", "g", "long"} {
		if err := b.replica().Rename(t.Context(), name, name+"2"); err != nil {
			t.Fatal(err)
		}
		if err := a.replica().history.Keep(name, name); err != nil {
			t.Fatal(err)
		}
	}
	settled(t, a)
	w.restore()
	holds(t, tree{"f2": "one", "g2": "two", "long2": long}, a)
}

// The logs of an earlier release become notes, which survive a kill. A line that was cut short is skipped.
func TestLogsOfRenamesAreImported(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "one"}), startLazy(t, "b")
	w := connect(a, b)
	settled(t, a, b)
	w.cut()
	state := b.replica().State()
	b.kill()
	logs := map[string]string{"renamed": `"a b" "c\n"` + "\n" + `"c\n" "d"` + "\n" + `"cut`, "renamed-unlocked": `7 "dir" "new"` + "\n"}
	for name, text := range logs {
		if err := os.WriteFile(filepath.Join(state, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	b.start()
	b.kill()
	b.start()
	b.inLoop(func(r *Replica) {
		var got []string
		for _, n := range r.notes.Own() {
			got = append(got, n.From, n.To)
		}
		if want := []string{"dir", "new", "a b", "c\n", "c\n", "d"}; !slices.Equal(got, want) {
			t.Errorf("the notes have the names %q, want %q", got, want)
		}
		r.backlog.unlockedMoves.Kept("dir", time.Now())
		r.backlog.unlockedMoves.Kept("a b", time.Now())
		if got, want := r.backlog.unlockedMoves.TakeKept(), [][2]string{{"dir", "new"}}; !slices.Equal(got, want) {
			t.Errorf("would take back %q, want %q", got, want)
		}
	})
	w.restore()
	settled(t, a, b)
	holds(t, tree{"f": "one"}, a)
}
