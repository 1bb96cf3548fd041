package replica

import (
	"os"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/test/level"
)

// renames renames a path, and waits until the node and its peer hold want.
func (n *node) renames(from, to string, want tree, peer *node) {
	n.t.Helper()
	if err := os.Rename(n.path(from), n.path(to)); err != nil {
		n.t.Fatal(err)
	}
	holds(n.t, want, n, peer)
}

// onEachNode runs a test twice: a makes the changes, and first a and then its peer restores.
func onEachNode(t *testing.T, base tree, test func(t *testing.T, a, b, restorer *node)) {
	t.Parallel()
	for _, where := range []string{"from a peer", "locally"} {
		t.Run(where, func(t *testing.T) {
			t.Parallel()
			a, b, _ := sharing(t, base)
			test(t, a, b, map[bool]*node{true: b, false: a}[where == "locally"])
		})
	}
}

func TestRestoreWorksAfterASaveByRename(t *testing.T) {
	level.Slow(t)
	onEachNode(t, tree{"f": "first"}, func(t *testing.T, a, b, n *node) {
		for _, save := range [][2]string{{"first", "good"}, {"good", "bad"}} {
			a.renames("f", "f~", tree{"f~": save[0]}, b)
			a.write("f", save[1])
			holds(t, tree{"f~": save[0], "f": save[1]}, a, b)
			a.remove("f~")
			holds(t, tree{"f": save[1]}, a, b)
		}
		listed := n.allHistory("f").Versions
		if len(listed) != 2 || listed[1].Path != "f" || listed[1].StoredAs != "f~" {
			t.Fatalf("history: got %+v, want two versions that are stored as f~", listed)
		}
		var got strings.Builder
		if err := n.replica().restorer.ReadVersion(t.Context(), listed[1], &got); err != nil || got.String() != "first" {
			t.Errorf("read the older one: got %q, %v", &got, err)
		}
		n.restores("f", time.Time{})
		holds(t, tree{"f": "good"}, a, b)
		n.restores("f", listed[1].Time.Truncate(time.Millisecond))
		holds(t, tree{"f": "first"}, a, b)
	})
}

func TestRestoreWorksFromAnEditorsBackup(t *testing.T) {
	onEachNode(t, tree{"f": "good", "f.tmp": "bad"}, func(t *testing.T, a, b, n *node) {
		a.renames("f", "f~", tree{"f~": "good", "f.tmp": "bad"}, b)
		a.renames("f.tmp", "f", tree{"f~": "good", "f": "bad"}, b)
		n.restores("f", time.Time{})
		holds(t, tree{"f~": "good", "f": "good"}, a, b)
	})
}

func TestRestoreWorksInARenamedDirectory(t *testing.T) {
	level.Slow(t)
	onEachNode(t, tree{"d/f": "good", "d/g": "g", "d/gone": "gone", "d/l": "-> f"}.storable(), func(t *testing.T, a, b, n *node) {
		then := time.Now()
		a.write("d/f", "bad")
		a.write("d/g", "worse")
		a.remove("d/gone")
		holds(t, tree{"d/f": "bad", "d/g": "worse", "d/l": "-> f"}.storable(), a, b)
		for _, n := range []*node{a, b} { // while only one has the tombstone, the move is applied file by file
			until(t, "the tombstone is dropped", func() (dropped bool) {
				n.inLoop(func(r *Replica) { dropped = r.tree.Get("d/gone") == nil })
				return dropped
			})
		}
		want := tree{"e/f": "bad", "e/g": "worse", "e/l": "-> f"}.storable()
		a.renames("d", "e", want, b)
		if local, err := b.replica().History(t.Context(), "e/f"); err != nil || len(local) != 1 || !strings.HasPrefix(local[0].File, folder.HistoryDir+"/d~dir/f~") {
			t.Errorf("history of e/f: got %+v, %v, want the version of d/f", local, err)
		}
		n.cannotRestore("d/f", "moved to e/f", "d/f")
		for _, step := range []struct {
			top          string
			at           time.Time
			path, result string
		}{{"e/f", time.Time{}, "e/f", "good"}, {"", time.Time{}, "e/gone", "gone"}, {"e", then, "e/g", "g"}} {
			n.restores(step.top, step.at)
			want[step.path] = step.result
			holds(t, want, a, b)
		}
	})
}

func TestRestoreFindsAFileThatWasRenamedAndOverwritten(t *testing.T) {
	onEachNode(t, tree{"d/x": "x", "d/y": "y"}, func(t *testing.T, a, b, n *node) {
		old := time.Now().Add(-time.Hour) // by its time, the version would seem to have been at its new name
		if err := os.Chtimes(a.path("d/x"), old, old); err != nil {
			t.Fatal(err)
		}
		settled(t, a, b)
		then := time.Now()
		a.renames("d/x", "d/x.locked", tree{"d/x.locked": "x", "d/y": "y"}, b)
		a.renames("d/y", "y.locked", tree{"d/x.locked": "x", "y.locked": "y"}, b)
		a.write("d/x.locked", "1")
		a.write("y.locked", "2")
		holds(t, tree{"d/x.locked": "1", "y.locked": "2"}, a, b)
		n.restores("d", then)
		holds(t, tree{"d/x": "x", "d/y": "y", "d/x.locked": "1", "y.locked": "2"}, a, b)
	})
}
