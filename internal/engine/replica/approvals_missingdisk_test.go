package replica

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/engine/safety/capacity"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
)

// A pool is a disk whose capacity a test sets.
type pool struct{ atomic.Uint64 }

func (*pool) Name() string                { return "" }
func (p *pool) Capacity() (uint64, error) { return p.Load(), nil }

// startOnPool starts a node on a pool of 1,000 bytes, and a peer. No burst is ever held.
func startOnPool(t *testing.T, tr tree) (a, b *node, disk *pool) {
	a, b, disk = newNode(t, "a", tr), startNode(t, "b", nil), new(pool)
	disk.Store(1000)
	a.o.Burst = reconcile.Burst{}
	a.tune = func(r *Replica) { r.capacity = capacity.Load(r.folder.State, disk) }
	a.start()
	connect(a, b)
	sameFolders(t, a, b)
	return a, b, disk
}

func wantHeldAsResized(t *testing.T, n *node, count int) {
	t.Helper()
	until(t, "the deletions are held", func() bool { return len(n.status().Held) == count })
	for _, h := range n.status().Held {
		if h.Kind != "deleted" || !strings.Contains(h.Cause, "a tenth of its capacity") {
			t.Errorf("%s is held as %s, because %s; want a deletion on a smaller disk", h.Path, h.Kind, h.Cause)
		}
	}
}

func TestDeletionsOnAResizedDiskAreHeld(t *testing.T) {
	t.Parallel()
	tr := tree{"stays": "1", "films/a": "2", "films/b": "3"}
	a, b, disk := startOnPool(t, tr)
	a.end()
	away := filepath.Join(t.TempDir(), "films")
	if err := os.Rename(a.path("films"), away); err != nil {
		t.Fatal(err)
	}
	disk.Store(500)
	for range 2 {
		a.start()
		wantHeldAsResized(t, a, 3)
		a.end()
	}
	if err := os.Rename(away, a.path("films")); err != nil {
		t.Fatal(err)
	}
	disk.Store(1000)
	a.start()
	holds(t, tr, a, b)
	wantHeldAsResized(t, a, 0)
}

// A peer's version finds a file missing before any scan does.
func TestDeletionWithoutAnEventOnAResizedDiskIsHeld(t *testing.T) {
	t.Parallel()
	a, b, disk := startOnPool(t, tree{"stays": "1", "film": "2"})
	disk.Store(500)
	a.inLoop(func(r *Replica) { // its event comes later
		if err := os.Remove(a.path("film")); err != nil {
			t.Error(err)
		}
		r.markForScan("film")
		r.scanner.scanMarked()
	})
	wantHeldAsResized(t, a, 1)
	if _, err := a.replica().Approve(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	holds(t, tree{"stays": "1"}, a, b)
}

func TestSmallerDiskAloneHoldsNothing(t *testing.T) {
	t.Parallel()
	a, b, disk := startOnPool(t, tree{"stays": "1", "live": "2", "later": "3"})
	disk.Store(500)
	a.remove("live")
	holds(t, tree{"stays": "1", "later": "3"}, a, b)

	a.end()
	a.start() // its scan finds the folder complete
	settled(t, a)
	a.end()
	a.remove("later")
	a.start()
	holds(t, tree{"stays": "1"}, a, b)
}

// The pool counts the disk below the empty mount point. A program that misses its file begins a new one.
func TestDeletionsOnAGrownDiskAreHeld(t *testing.T) {
	t.Parallel()
	a, b, disk := startOnPool(t, tree{"stays": "1", "film": "2"})
	a.end()
	a.remove("film")
	disk.Store(5000)
	a.start()
	wantHeldAsResized(t, a, 1)
	a.write("film", "new")
	until(t, "the new file is held too", func() bool { held := a.status().Held; return len(held) == 1 && held[0].Kind == "rewritten" })
	if _, err := a.replica().Approve(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	holds(t, tree{"stays": "1", "film": "new"}, a, b)
}

// The records are made younger than the disk, as they are when a disk of a pool is exchanged.
func TestChangesWithoutEvidenceAreHeld(t *testing.T) {
	t.Parallel()
	tr := tree{"stays": "1", "films/a": "2", "docs/thesis": "new"}
	a, b, _ := startOnPool(t, tr)
	if !a.replica().ctimesShowWrites() {
		skip(t, "this disk has no exact ctimes")
	}
	a.end()
	a.remove("films/a")
	a.write("docs/thesis", "older")
	written := time.Now()
	until(t, "the disk's clock has gone on", func() bool { return time.Since(written) > fsclock.Fine })
	for _, path := range []string{"films/a", "docs/thesis"} {
		a.editRecord(path, func(rec *index.Record) {
			rec.Disk.CTime = time.Now().UnixNano()
			rec.Disk.Checked = rec.Disk.CTime
		})
	}
	for range 2 {
		a.end()
		a.start()
		until(t, "both changes are held", func() bool { return len(a.status().Held) == 2 })
	}
	if _, err := a.replica().Revert(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	holds(t, tr, a, b)
}
