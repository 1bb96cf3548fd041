//go:build unix

package replica

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A node has fetched a large file, and waits for a program that is writing to the old one. After a kill, the fetched
// file neither goes to the history nor is fetched again.
func TestFetchedFileThatWaitsSurvivesAKill(t *testing.T) {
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

// A node is killed while it has made a read-only directory writable for a moment.
func TestTemporaryModeOfADirectoryIsNotPublishedAfterAKill(t *testing.T) {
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
