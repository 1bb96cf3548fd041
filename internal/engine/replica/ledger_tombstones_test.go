package replica

import (
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"testing"

	"resonate/internal/engine/merge/mergebase"
	"resonate/internal/reconcile"
	"resonate/internal/test/level"
)

// maxTombstoneMemory is how many bytes of the live heap a deleted file may take on a node, its name included.
const maxTombstoneMemory = 300

// churn has files come and go on a, each in an operation of its own, and returns the live heap afterwards.
func churn(t *testing.T, a, b *node, from, n int) int {
	t.Helper()
	const atOnce = 250
	for ; n > 0; from, n = from+atOnce, n-atOnce {
		name := func(i int) string { return fmt.Sprintf("d/item-%06d.bin", from+i) }
		for i := range atOnce {
			a.write(name(i), "the same content: the store of merge bases has a bound of its own")
		}
		settled(t, a, b)
		a.inLoop(func(r *Replica) {
			for i := range atOnce {
				path := name(i)
				op, err := r.begin(r.tree.Get(path).Version.Token)
				if err != nil || os.Remove(a.path(path)) != nil {
					t.Errorf("cannot delete %s: %v", path, err)
					return
				}
				r.dropDisk(path)
				op.commit(newVersion{path: path, entry: op.deletion(r.tree.Get(path)), base: r.tree.Get(path)})
			}
		})
		settled(t, a, b)
	}
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the sync.Pools
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// TestMemoryOfTombstones measures two nodes that never rest, so that freeMemory does not help them.
func TestMemoryOfTombstones(t *testing.T) {
	level.Soak(t)
	if level.RanAlone(t) {
		return
	}
	const warmUp, measured = mergebase.MaxDeleted + 226, 4000
	for _, row := range []struct {
		name string
		away bool
		most int // bytes for each deleted file and node
	}{
		{"a member is away", true, maxTombstoneMemory},
		{"all members are present", false, 60}, // the noise of buffers and tables
	} {
		t.Run(row.name, func(t *testing.T) {
			a, b := newNode(t, "a", tree{"d/": ""}), newNode(t, "b", nil)
			for _, n := range []*node{a, b} {
				n.o.Burst, n.o.CacheSize = reconcile.Burst{}, 1<<30
				n.o.Log = slog.New(slog.DiscardHandler) // a test's log stays in memory
				n.tune = func(r *Replica) { r.worked = -1 << 30 }
				n.start()
			}
			line := newWire(a, b)
			line.addr = "127.0.0.1:1" // the contexts of compression come and go by timers
			line.restore()
			if row.away {
				c := startNode(t, "c", nil)
				w := connect(a, c)
				settled(t, a, b, c)
				w.cut()
				c.end()
			}
			before := churn(t, a, b, 0, warmUp)
			each := (churn(t, a, b, warmUp, measured) - before) / measured / 2
			if t.Logf("%d bytes for each deleted file", each); each > row.most {
				t.Errorf("want at most %d", row.most)
			}
			b.inLoop(func(r *Replica) {
				if n := r.tree.Root().Tombstones; row.away && n != warmUp+measured {
					t.Errorf("%d tombstones are kept, want %d", n, warmUp+measured)
				}
			})
		})
	}
}
