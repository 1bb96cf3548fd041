package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"resonate/control"
	"resonate/locking"
	"resonate/reconcile"
)

// files returns a tree of n files in a few directories.
func files(n int, content string) tree {
	tr := tree{}
	for i := range n {
		tr[fmt.Sprintf("d%d/f%03d", i%5, i)] = content
	}
	return tr
}

// escapes is how many of a burst of rewrites may get out before it is held. At an eighth of it, 12, reconcile.Guard
// begins to wait for more; where those are slow to come, because the machine is, it may go on to let some out until
// there were too many within ten seconds.
const escapes = 101

// atOnce has a user do something faster than the node can look. The node waits for all events of it, however busy the
// machine is.
func (n *node) atOnce(do func()) {
	n.t.Helper()
	n.inLoop(func(r *Replica) {
		r.guard.drainWait = patience
		do()
	})
}

// wantHeld waits until a node holds n changes at least, of the given kind.
func (n *node) wantHeld(kind string, least int) {
	n.t.Helper()
	eventually(n.t, "held", func() string {
		count := 0
		for _, h := range n.status().Held {
			if h.Kind == kind {
				count++
			}
		}
		if count < least {
			return fmt.Sprintf("%s holds %d %s, want %d", n.name, count, kind, least)
		}
		return ""
	})
	n.inLoop(func(r *Replica) {
		for path, h := range r.paths.holds() {
			if h.data != nil {
				n.t.Errorf("%s: its bytes are kept in memory while it is held", path)
			}
		}
	})
	if s := n.status(); s.State != "held" || s.Held[0].Cause == "" || !strings.Contains(s.Held[0].Remedy, "resonate held") {
		n.t.Errorf("status: got %s, %+v, want held with cause and remedy", s.State, s.Held[0])
	}
}

func TestBurstOfDeletionsIsHeld(t *testing.T) {
	t.Parallel()
	base := files(200, "content")
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	dirs, _ := filepath.Glob(a.path("d*"))
	a.atOnce(func() {
		for _, d := range dirs {
			if err := os.RemoveAll(d); err != nil {
				t.Error(err)
			}
		}
	})
	a.wantHeld("deleted", 200)
	a.write("other", "goes on")
	until(t, "other changes go on", func() bool { return b.tree()["other"] == "goes on" })
	settled(t, a)
	settled(t, b)
	want := files(200, "content")
	want["other"] = "goes on"
	if d := b.tree().diff(want); d != "" {
		t.Fatalf("at the peer while held: %s", d)
	}
	if n, err := a.replica().Revert(t.Context(), []string{"d1"}); err != nil || n != 41 {
		t.Errorf("revert of d1: got %d, %v, want 40 files and their directory", n, err)
	}
	until(t, "d1 is back", func() bool { return a.tree()["d1/f001"] == "content" })
	if n, err := a.replica().Approve(t.Context(), nil); err != nil || n != 164 {
		t.Errorf("approve of the rest: got %d, %v, want 160 files and 4 directories", n, err)
	}
	want = tree{"other": "goes on"}
	for p, c := range base {
		if strings.HasPrefix(p, "d1/") {
			want[p] = c
		}
	}
	holds(t, want, a, b)
	if got := len(b.history()); got != 160 {
		t.Errorf("history of the peer: got %d files, want the 160 deleted ones", got)
	}
}

func TestBurstOfRewritesIsHeld(t *testing.T) {
	t.Parallel()
	base := files(200, "content")
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	a.atOnce(func() { files(200, "encrypted").write(t, a.dir) })
	a.wantHeld("rewritten", 200-escapes)
	settled(t, a)
	t.Logf("held: %d of 200", len(a.status().Held))
	settled(t, a)
	settled(t, b)
	escaped := 0
	for _, c := range b.tree() {
		if c != "content" {
			escaped++
		}
	}
	if escaped > escapes {
		t.Errorf("rewritten at the peer: got %d, want at most %d", escaped, escapes)
	}
	if _, err := a.replica().Revert(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	until(t, "nothing is held", func() bool { return len(a.status().Held) == 0 })
	back := 0
	for _, c := range sameFolders(t, a, b) {
		if c == "content" {
			back++
		}
	}
	if back < 200-escapes {
		t.Errorf("after revert: got %d files back, want %d", back, 200-escapes)
	}
	if got := len(a.history()); got < 200-escapes {
		t.Errorf("history of the reverted: got %d, want %d", got, 200-escapes)
	}
}

func TestBurstFoundAtStartIsHeld(t *testing.T) {
	t.Parallel()
	base := files(200, "content")
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	w.cut()
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		a.remove(fmt.Sprintf("d%d", i))
	}
	a.start()
	w.restore()
	a.wantHeld("deleted", 120)
	settled(t, a)
	settled(t, b)
	if d := b.tree().diff(base); d != "" {
		t.Fatalf("at the peer: %s", d)
	}
	if _, err := a.replica().Revert(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	holds(t, base, a, b)
}

func TestHeldStaysHeldOverARestart(t *testing.T) {
	t.Parallel()
	base := files(150, "content")
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	a.atOnce(func() {
		for i := range 5 {
			a.remove(fmt.Sprintf("d%d", i))
		}
	})
	a.wantHeld("deleted", 150)
	w.cut()
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	a.start()
	w.restore()
	a.wantHeld("deleted", 150)
	settled(t, a)
	settled(t, b)
	if d := b.tree().diff(base); d != "" {
		t.Errorf("at the peer: %s", d)
	}
}

// under returns what lies in a directory.
func (n *node) under(d string) []os.DirEntry {
	n.t.Helper()
	entries, err := os.ReadDir(n.path(d))
	if err != nil {
		n.t.Fatal(err)
	}
	return entries
}

func TestNoBurst(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name       string
		have, gone int
		burst      reconcile.Burst
	}{
		{"100 of 120", 120, 100, reconcile.DefaultBurst},
		{"less than half", 300, 140, reconcile.DefaultBurst},
		{"off", 150, 150, reconcile.Burst{}},
		{"adjusted", 150, 150, reconcile.Burst{Files: 200, Share: 0.5}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := newNode(t, "a", files(row.have, "content")), newNode(t, "b", nil)
			a.o.Burst, b.o.Burst = row.burst, row.burst
			a.start()
			b.start()
			connect(a, b)
			holds(t, files(row.have, "content"), a, b)
			want := tree{}
			left := row.gone
			for p, c := range files(row.have, "content") {
				if left > 0 {
					a.remove(p)
					left--
				} else {
					want[p] = c
				}
			}
			for i := range 5 { // what became empty is still there
				if d := fmt.Sprintf("d%d/", i); len(a.under(d)) == 0 {
					want[d] = ""
				}
			}
			holds(t, want, a, b)
			if held := a.status().Held; len(held) > 0 {
				t.Fatalf("held: got %d, want none", len(held))
			}
		})
	}
}

// TestADirectoryInPlaceOfAFile has files replaced by directories, and another one deleted, which may be the begin of a
// burst: what is in the directories must not be told before that is judged, for peers would keep the files as conflict
// copies, to make way.
func TestADirectoryInPlaceOfAFile(t *testing.T) {
	before, want := tree{"gone": "soon"}, tree{}
	for i := range 20 {
		before[fmt.Sprint("kind", i)] = "a file"
		want[fmt.Sprintf("kind%d/now", i)] = "in a directory"
	}
	a, b := startNode(t, "a", before), startNode(t, "b", nil)
	connect(a, b)
	holds(t, before, a, b)
	a.inLoop(func(*Replica) { // all of it is seen in one turn
		for p := range before {
			a.remove(p)
		}
		want.write(t, a.dir)
	})
	holds(t, want, a, b)
}

// restarts ends a node, which is alone until its folder is scanned, and starts it again.
func (w *wire) restarts(n *node) {
	n.t.Helper()
	settled(n.t, n)
	w.cut()
	if err := n.end(); err != nil {
		n.t.Fatal(err)
	}
	n.start()
	settled(n.t, n)
	w.restore()
}

// TestHeldIsFewByNow has most of a burst approved, and the node start again: what is left is no burst by itself, and
// waits for the user's word all the same.
func TestHeldIsFewByNow(t *testing.T) {
	t.Parallel()
	base := files(150, "content")
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	a.atOnce(func() {
		for i := range 5 {
			a.remove(fmt.Sprintf("d%d", i))
		}
	})
	a.wantHeld("deleted", 150)
	if _, err := a.replica().Approve(t.Context(), []string{"d0", "d1", "d2"}); err != nil {
		t.Fatal(err)
	}
	want := tree{}
	for p, c := range base {
		if p > "d3" {
			want[p] = c
		}
	}
	until(t, "what was approved goes out", func() bool { return b.tree().diff(want) == "" })
	w.restarts(a)
	settled(t, a)
	settled(t, b)
	if d := b.tree().diff(want); d != "" {
		t.Errorf("at the peer: %s", d)
	}
	a.wantHeld("deleted", 60)
}

// TestRevertGoesOnAfterARestart has a node end while it waits for a peer to undo what was held.
func TestRevertGoesOnAfterARestart(t *testing.T) {
	t.Parallel()
	base := files(150, "content")
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	a.atOnce(func() {
		for i := range 5 {
			a.remove(fmt.Sprintf("d%d", i))
		}
	})
	a.wantHeld("deleted", 150)
	if _, err := a.replica().Revert(t.Context(), []string{"d0", "d1", "d2"}); err != nil {
		t.Fatal(err)
	}
	until(t, "some of it is back", func() bool { return len(a.status().Held) == 62 })
	w.cut()
	if _, err := a.replica().Revert(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	w.restarts(a)
	holds(t, base, a, b)
	if held := a.status().Held; len(held) > 0 {
		t.Errorf("held: got %d, want none", len(held))
	}
}

// TestHeldIsBackByItself has a user bring back what a burst has deleted, from a copy of his own: nothing of it is held
// any more.
func TestHeldIsBackByItself(t *testing.T) {
	t.Parallel()
	base := files(150, "content")
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	a.atOnce(func() {
		for i := range 5 {
			a.remove(fmt.Sprintf("d%d", i))
		}
	})
	a.wantHeld("deleted", 150)
	base.write(t, a.dir)
	holds(t, base, a, b)
	until(t, "nothing is held", func() bool { return len(a.status().Held) == 0 })
}

// TestBurstBesideABatch has a command delete a file under its lock while a burst elsewhere is held: the command's
// changes go out when it has ended.
func TestBurstBesideABatch(t *testing.T) {
	t.Parallel()
	base := files(150, "content")
	base["batch/old"], base["batch/stays"] = "old", "stays"
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	id := locking.RequestID{1}
	a.replica().HoldBatch(id, locking.Scope{Kind: locking.Tree, Path: "batch"})
	a.remove("batch/old")
	a.write("batch/new", "new")
	until(t, "both gather", func() (both bool) {
		a.inLoop(func(r *Replica) { both = r.at("batch/old").change != nil && r.at("batch/new").change != nil })
		return both
	})
	a.atOnce(func() {
		for i := range 5 {
			a.remove(fmt.Sprintf("d%d", i))
		}
	})
	a.wantHeld("deleted", 150)
	if err := a.replica().EndBatch(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	delete(base, "batch/old")
	base["batch/new"] = "new"
	eventually(t, "the batch is out as a whole", func() string { return b.tree().diff(base) })
}

// TestEditAfterApproval has a user go on with his work as soon as he has approved a burst: what he does then is no part
// of it.
func TestEditAfterApproval(t *testing.T) {
	t.Parallel()
	base := files(250, "content")
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	a.atOnce(func() {
		for i := range 3 {
			a.remove(fmt.Sprintf("d%d", i))
		}
	})
	a.wantHeld("deleted", 150)
	if _, err := a.replica().Approve(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	a.write("d3/f003", "edited")
	a.remove("d4/f004")
	settled(t, a)
	if held := a.status().Held; len(held) > 0 {
		t.Errorf("held: got %+v, want none", held)
	}
}

// TestOneFileIsNoBurst has a program save its file many times, in a folder with few others.
func TestOneFileIsNoBurst(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "base", "g": "g"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"f": "base", "g": "g"}, a, b)
	for i := range reconcile.DefaultBurst.Files + 20 {
		text := fmt.Sprint("save ", i)
		a.write("f", text)
		until(t, text+" is agreed", func() bool { return a.entry("f").Content == file(text).Content })
	}
	if held := a.status().Held; len(held) > 0 {
		t.Errorf("held: %+v", held)
	}
}

// TestEachBurstIsHeld has a burst reverted, and another one come at once; then one that goes on while that is reverted;
// and one that goes on over a restart.
func TestEachBurstIsHeld(t *testing.T) {
	t.Parallel()
	base := files(200, "content")
	base["notes"] = "notes"
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	remove := func(dirs ...string) {
		a.atOnce(func() {
			for _, d := range dirs {
				a.remove(d)
			}
		})
	}
	revert := func(paths ...string) {
		if _, err := a.replica().Revert(t.Context(), paths); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		remove("d0", "d1", "d2", "d3", "d4")
		a.wantHeld("deleted", 200)
		revert()
		holds(t, base, a, b)
	}
	remove("d0", "d1", "d2", "d3", "d4")
	a.wantHeld("deleted", 200)
	revert("d0")
	until(t, "a part is back", func() bool { return len(a.status().Held) == 164 })
	w.cut()
	revert()
	a.write("notes", "edited")
	base["notes"] = "edited"
	until(t, "what was never held goes out", func() bool { return a.entry("notes").Content == file("edited").Content })
	remove("d0")
	until(t, "what is deleted again is held", func() bool {
		return slices.ContainsFunc(a.status().Held, func(h control.Held) bool { return h.Path == "d0/f000" && h.Cause == heldAsBurst })
	})
	w.restore()
	until(t, "the rest is back", func() bool { return len(a.status().Held) == 41 })
	revert()
	holds(t, base, a, b)

	remove("d0", "d1", "d2")
	a.wantHeld("deleted", 120)
	w.cut()
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	a.remove("d3")
	a.start()
	w.restore()
	a.wantHeld("deleted", 160)
	settled(t, a)
	settled(t, b)
	if d := b.tree().diff(base); d != "" {
		t.Errorf("at the peer: %s", d)
	}
}
