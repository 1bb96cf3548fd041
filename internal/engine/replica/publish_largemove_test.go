package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// withLargeTree returns two nodes at rest, whose directory d has so many files that its move parks bundles.
// Every fourth is too large for a bundle that is stored.
func withLargeTree(t *testing.T, files int) (a, b *node, line *wire) {
	tr, large := tree{}, strings.Repeat("\x00\x01", merkle.MinBlock/2+1)
	for i := range files {
		path := fmt.Sprintf("d/%d/photo-%06d", i/200, i)
		if tr[path] = "the same content"; i%4 == 0 {
			tr[path] = large
		}
	}
	a, b = newNode(t, "a", tr), newNode(t, "b", nil)
	for path := range tr {
		a.aged(path)
	}
	for _, n := range []*node{a, b} {
		n.o.Log = slog.New(slog.DiscardHandler) // a test's log stays in memory
		n.start()
	}
	line = newWire(a, b)
	line.addr = "127.0.0.1:1" // the contexts of compression come and go by timers
	line.restore()
	settled(t, a, b)
	for _, n := range []*node{a, b} {
		until(t, "all files are trusted, and the memory is given back", func() (is bool) {
			n.inLoop(func(r *Replica) { is = r.reread.Len(reread.Tick) == 0 && r.worked < muchWork && !r.bases.Working() })
			return is
		})
	}
	settled(t, a, b)
	return a, b, line
}

// liveHeap measures the heap while the loops of both nodes wait. All that is allocated during a collection counts as
// live, and under the race detector a sync.Pool loses so many items that a scan allocates more than a move keeps.
func liveHeap(a, b *node) int {
	var m runtime.MemStats
	a.inLoop(func(*Replica) {
		b.inLoop(func(*Replica) {
			runtime.GC()
			runtime.GC() // empties the sync.Pools
			runtime.ReadMemStats(&m)
		})
	})
	return int(m.HeapAlloc)
}

// hasParked reports whether bundles wait in a file.
func (n *node) hasParked() bool {
	_, err := os.Stat(n.indexFile() + ".parked")
	return err == nil
}

// maxMoveMemory is how many bytes of the live heap a moved file may take in addition, while the move is committed. Its
// names take about 55, and the buffers of a commit twice as much in so small a tree.
// Without folded tombstones it is over 50 more, and without parking 130.
const maxMoveMemory = 210

func TestLargeMoveNeedsLittleMemoryPerFile(t *testing.T) {
	level.Slow(t)
	if level.RanAlone(t) {
		return
	}
	const files = 20_000
	a, b, _ := withLargeTree(t, files)
	before := liveHeap(a, b)
	var writing atomic.Int32
	measured := make(chan struct{})
	for _, n := range []*node{a, b} {
		n.inLoop(func(r *Replica) { r.catalog.HoldCommits(true); r.bases.Hold(true) }) // the bases have a bound of their own
	}
	a.rename("d", "e")
	for _, n := range []*node{a, b} {
		until(t, "the move is in the tree", func() bool { return n.entry("e/0").Live() })
		until(t, "the new name is scanned", func() (is bool) {
			if n.replica().events.Flush(t.Context()) == nil { // the watcher asks for that scan
				n.inLoop(func(r *Replica) { is = !r.scanner.scanIsDue() && !r.backlog.busy(changing) })
			}
			return is
		})
		n.once("commit.index", func() { writing.Add(1); <-measured })
		n.inLoop(func(r *Replica) { r.catalog.HoldCommits(false); r.catalog.CommitAt(time.Now()) })
	}
	defer func() {
		close(measured)
		for _, n := range []*node{a, b} {
			n.inLoop(func(r *Replica) { r.bases.Hold(false) })
		}
	}()
	until(t, "both commit", func() bool { return writing.Load() == 2 })
	each := (liveHeap(a, b) - before) / files / 2
	if t.Logf("%d bytes for each moved file", each); each > maxMoveMemory {
		t.Errorf("want at most %d", maxMoveMemory)
	}
}

// TestLargeMoveOutlastsFailedCommits moves a tree twice, and edits it, while no commit succeeds. The sender's commits
// then work again, and the receiver is killed.
func TestLargeMoveOutlastsFailedCommits(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	const files = 10_000
	a, b, line := withLargeTree(t, files)
	var failed atomic.Int32
	for _, n := range []*node{a, b} {
		n.on("commit.index", func() error { failed.Add(1); return errors.New("not now") })
	}
	a.rename("d", "e")
	until(t, "b has followed", func() bool { return b.entry("e/0").Live() })
	a.rename("e", "f")
	until(t, "b has followed again", func() bool { return b.entry("f/0").Live() })
	a.write("f/49/photo-009999", "edited")
	until(t, "b has the edit", func() bool { return b.has("f/49/photo-009999", "edited") })
	then := failed.Load()
	until(t, "commits have failed", func() bool { return failed.Load() > then+1 })
	if !a.hasParked() || !b.hasParked() {
		t.Fatal("no bundles are parked")
	}
	line.cut()
	b.kill()
	a.on("commit.index", nil)
	b.on("commit.index", nil)
	b.start()
	line.restore()
	settled(t, a, b)
	sameFolders(t, a, b)
	for _, n := range []*node{a, b} {
		until(t, "nothing is parked", func() bool { return !n.hasParked() })
		n.inLoop(func(r *Replica) {
			if got := r.tree.Root().Files; got != files {
				t.Errorf("%s has %d files, want %d", n.name, got, files)
			}
			for path := range r.catalog.RecordsWhere((*catalog.Record).HoldsSyncedFile) {
				if e := r.tree.Get(path); e.Version.Author != a.replica().self || r.catalog.BlocksOf(path, e.Content) == nil {
					t.Errorf("%s has published %s again, or lacks its blocks", n.name, path)
					return
				}
			}
		})
	}
	for _, n := range []*node{a, b} {
		n.stopNode()
		n.sound()
	}
}
