//go:build unix

package replica

import (
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/pkg/fs/safefs"
)

// A user writes to the file in the instant of the swap, in a directory that the daemon may not write to.
func TestSwapIsUndoneInAReadOnlyDirectory(t *testing.T) {
	t.Parallel()
	for label, peer := range map[safefs.Label]func(a *node){
		"apply.swap": func(a *node) { a.write("d/f", "the peer's") },
		"apply.away": func(a *node) { a.remove("d/f") },
	} {
		t.Run(string(label), func(t *testing.T) {
			t.Parallel()
			base := tree{"d/f": "base"}
			a, b := startNode(t, "a", base), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, base, a, b)
			b.chmod("d", 0o555)
			sameFolders(t, a, b)
			w.cut()
			a.chmod("d", 0o755)
			peer(a)
			a.chmod("d", 0o555)
			settled(t, a)
			write := sync.OnceFunc(func() { b.write("d/f", "the user's") })
			asUser := func() error { // root may write anywhere
				if lstat(t, b.path("d")).Mode().Perm() == 0o555 {
					return syscall.EACCES
				}
				write()
				return nil
			}
			b.on(label, asUser)
			b.on("apply.back", asUser)
			w.restore()
			until(t, "the user's text is at the peer", func() bool { return hasContent(a.tree(), "the user's") })
			sameFolders(t, a, b)
			a.chmod("d", 0o755) // so that it can be removed
			b.chmod("d", 0o755)
		})
	}
}

// TestWriterDelaysTheSwap has a program keep the file open for writing while a peer's version waits.
func TestWriterDelaysTheSwap(t *testing.T) {
	level.Slow(t)
	needsLinux(t, "leases")
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "base"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"f": "base"}, a, b)
	f, err := os.OpenFile(b.path("f"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	a.write("f", "the peer's")
	until(t, "the wait is reported", func() (waits bool) {
		b.inLoop(func(r *Replica) { waits = r.isWaiting("f") })
		return waits
	})
	if got := b.tree()["f"]; got != "base" {
		t.Fatalf("while the writer has it open: got %q, want it untouched", got)
	}
	f.Close()
	holds(t, tree{"f": "the peer's"}, a, b)
}

func TestSwapGoesAheadWhenTheWriterCloses(t *testing.T) {
	needsLinux(t, "leases")
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "base"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"f": "base"}, a, b)
	f, err := os.OpenFile(b.path("f"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	a.write("f", "the peer's")
	a.age("f", time.Now().Add(-time.Hour))
	until(t, "the version waits for the writer", func() (waits bool) {
		b.inLoop(func(r *Replica) {
			waits = len(r.at("f").incoming) > 0 && r.at("f").incoming[0].metWriter
		})
		return waits
	})
	if _, err := f.WriteString("the writer's"); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "one copy", func() string { return wantCopies(1, a, b) })
	tr := sameFolders(t, a, b)
	if tr["f"] != "the writer's" || !hasContent(tr, "the peer's") {
		t.Errorf("got %v, want the later writer's under the name and the peer's beside it", tr)
	}
}
