package replica

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/hardlinks"
	"resonate/internal/folder/index"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// After much work, the block lists that the index has leave the memory, and can still be read.
func TestIdleReplicaFreesMemory(t *testing.T) {
	n := startNode(t, "a", tree{"f": "content"})
	known := func(r *Replica) bool { rec := r.catalog.Record("f"); return rec != nil && rec.Blocks() != nil }
	eventually(t, "the file to be published", func() (why string) {
		n.inLoop(func(r *Replica) {
			if !known(r) {
				why = "no block list yet"
			}
		})
		return why
	})
	n.inLoop(func(r *Replica) {
		r.worked = muchWork
		r.loop.WakeIn(0)
	})
	eventually(t, "rest", func() (why string) {
		n.inLoop(func(r *Replica) {
			if known(r) || r.worked != 0 {
				why = fmt.Sprintf("block list in memory: %v; worked %d", known(r), r.worked)
			}
		})
		return why
	})
	n.inLoop(func(r *Replica) {
		list, err := r.catalog.BlockList("f")
		if err != nil || list.Root() != r.tree.Get("f").Content {
			t.Errorf("block list at rest = %v, %v, want that of the content", list, err)
		}
	})
}

// maxFileMemory is how many bytes of memory a file may take, names included.
const maxFileMemory = 200

// fileMemory returns how many bytes of memory what is known of each of n files takes, once they are loaded: entry,
// record and name.
func fileMemory(n int) float64 {
	const each = 100 // files in a directory, and entries that one operation touched
	r := &ledger{sessions: new(session.Manager)}
	r.catalog = catalog.New(catalog.Options{})
	r.tree, r.links = &r.catalog.Tree, hardlinks.New(r.catalog)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	now := time.Now().UnixNano()
	for i := range n {
		node, stamp := merkle.NodeID{1}, merkle.Stamp(1+i/each)
		r.loadPath(fmt.Sprintf("dir%04d/file%07d", i/each, i), index.Record{
			Entry: &merkle.Entry{
				Kind: merkle.File, Mode: 0o644, Size: 100, MTime: now, Content: merkle.Hash{2, byte(i)},
				Version: merkle.Version{Vector: merkle.Vector{{Node: node, Stamp: stamp}}, Author: node, Stamp: stamp},
			},
			Disk: index.Disk{Kind: merkle.File, Mode: 0o644, Inode: uint64(i), Size: 100, MTime: now, Checked: now, ReadAt: now},
		})
	}
	r.tree.Root()
	r.tree.Compact()
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(r)
	return float64(after.HeapAlloc-before.HeapAlloc) / float64(n)
}

func TestMemoryOfFiles(t *testing.T) {
	if level.RanAlone(t) {
		return
	}
	if got := fileMemory(20_000); got > maxFileMemory {
		t.Errorf("a file takes %.0f bytes of memory, want at most %d", got, maxFileMemory)
	}
}

// BenchmarkMemory tells what memory each of 100,000 files takes.
func BenchmarkMemory(b *testing.B) {
	var got float64
	for b.Loop() {
		got = fileMemory(100_000)
	}
	b.ReportMetric(got, "B/file")
}
