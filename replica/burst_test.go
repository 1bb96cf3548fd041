package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// files returns a tree of n files in a few directories.
func files(n int, content string) tree {
	tr := tree{}
	for i := range n {
		tr[fmt.Sprintf("d%d/f%03d", i%5, i)] = content
	}
	return tr
}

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
