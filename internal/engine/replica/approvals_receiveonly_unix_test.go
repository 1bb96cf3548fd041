//go:build unix

package replica

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"resonate/internal/test/safety"
)

func TestReceiveOnlyNodeHoldsLocalChanges(t *testing.T) {
	t.Parallel()
	base := tree{"edited": "e", "deleted": "d", "moved": "m", "mode": "o", "dir/x": "x", "dir/y": "y", "link": "-> edited"}
	a, b := startNode(t, "a", base), startReceiver(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)

	b.write("edited", "by hand")
	b.remove("deleted")
	b.remove("dir")
	b.remove("link")
	b.write("new/deep/file", "new")
	if err := errors.Join(os.Rename(b.path("moved"), b.path("elsewhere")), os.Chmod(b.path("mode"), 0o600), os.Symlink("mode", b.path("link"))); err != nil {
		t.Fatal(err)
	}
	want := []string{"deleted", "dir", "dir/x", "dir/y", "edited", "elsewhere", "link", "mode", "moved", "new", "new/deep", "new/deep/file"}
	b.wantLocals(want...)

	// It counts for nothing: both are in sync, and nobody is waited for.
	settled(t, a, b)
	for _, n := range []*node{a, b} {
		if err := n.wait("", maxWait); err != nil {
			t.Errorf("wait at %s: %v", n.name, err)
		}
		until(t, n.name+" is in sync", func() bool { return n.status().State == "in sync" })
	}
	if d := a.tree().diff(base); d != "" {
		t.Errorf("at the peer: %s", d)
	}
	h := b.status().Held[0]
	if h.Cause != "changed here, and this node is receive-only" || !strings.Contains(h.Remedy, "resonate held revert") || !strings.Contains(h.Remedy, "mode=both") {
		t.Errorf("held: got %+v, want cause and remedy", h)
	}
	if _, err := b.replica().Approve(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "receive-only") {
		t.Errorf("approve: got %v, want that it is refused", err)
	}

	// What the peer does goes on.
	a.write("dir2/z", "z")
	base["dir2/z"] = "z"
	until(t, "the peer's file has come", func() bool { return b.tree()["dir2/z"] == "z" })

	if n, err := b.replica().Revert(t.Context(), nil); err != nil || n != len(want) {
		t.Errorf("revert: got %d, %v, want %d", n, err, len(want))
	}
	b.wantLocals()
	holds(t, base, a, b)
	kept := b.history()
	for p, c := range map[string]string{"edited": "by hand", "elsewhere": "m", "new/deep/file": "new", "link": "-> mode"} {
		if !slices.Contains(kept[p], c) {
			safety.Errorf(t, "history of %s: got %q, want %q", p, kept[p], c)
		}
	}
	if info, err := os.Stat(b.path("mode")); err != nil || info.Mode().Perm() != 0o644 {
		t.Errorf("mode: got %v, %v, want 0644 again", info.Mode(), err)
	}
}
