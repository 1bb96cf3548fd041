//go:build unix

package replica

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestKilledWhileAFetchedFileWaits kills a node that has fetched a long file, and waits for who writes to what that
// replaces. It was never anybody's: it does not go to the history, and is not fetched again.
func TestKilledWhileAFetchedFileWaits(t *testing.T) {
	needsLinux(t, "leases")
	t.Parallel()
	before, after := tree{"f": noise(1, 3<<20)}, tree{"f": noise(2, 3<<20)}
	a, b := startNode(t, "a", before), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, before, a, b)
	writer, err := os.OpenFile(b.path("f"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	after.write(t, a.dir)
	a.chmod("f", 0o444)
	a.age("f", time.Now().Add(-48*time.Hour))
	until(t, "all of it is there, and waits", func() (waits bool) {
		b.inLoop(func(r *Replica) {
			queue := r.at("f").incoming
			waits = len(queue) == 1 && queue[0].content.Ready() && queue[0].metWriter && queue[0].theirs.Mode == 0o444
		})
		return waits
	})
	w.cut()
	b.kill()
	writer.Close()
	b.start()
	w.restore()
	holds(t, after, a, b)
	for p := range b.history() {
		if strings.HasPrefix(p, "lost+found") {
			t.Errorf("the history has %s", p)
		}
	}
	if got := b.replica().backlog.transfers.Received.Load(); got > 1<<20 {
		t.Errorf("%d bytes were fetched again", got)
	}
}

// TestKilledInAReadOnlyDirectory kills a node while a read-only directory is writable for a moment: its mode is no
// user's.
func TestKilledInAReadOnlyDirectory(t *testing.T) {
	t.Parallel()
	base := tree{"d/f": "content"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	b.chmod("d", 0o555)
	until(t, "d is read-only at a", func() bool { return lstat(t, a.path("d")).Mode().Perm() == 0o555 })
	settled(t, a)
	w.cut()
	a.inLoop(func(r *Replica) {
		_ = r.placer.InWritable("d/f", func() error {
			if lstat(t, a.path("d")).Mode().Perm() != 0o555 {
				a.dead.Store(true)
			}
			return syscall.EACCES
		})
	})
	a.kill()
	if got := lstat(t, a.path("d")).Mode().Perm(); got != 0o755 {
		t.Fatalf("mode after the kill: got %o, want 755", got)
	}
	a.start()
	settled(t, a)
	w.restore()
	sameFolders(t, a, b)
	for _, n := range []*node{a, b} {
		if got := lstat(t, n.path("d")).Mode().Perm(); got != 0o555 {
			t.Errorf("mode at %s: got %o, want 555", n.name, got)
		}
	}
	b.chmod("d", 0o755) // so that it can be removed
	a.chmod("d", 0o755)
}
