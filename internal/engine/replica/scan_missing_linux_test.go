package replica

import (
	"fmt"
	"testing"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/fsclock"
)

// After the rename of a large directory only the changed files are read, also those that kept their size and mtime.
func TestRenamedTreeIsNotReadAgain(t *testing.T) {
	t.Parallel()
	files := tree{}
	for i := range largeTree {
		files[fmt.Sprint("d/", i)] = "old"
	}
	n := newNode(t, "n", files)
	// A stall while the tick is measured makes the clock seem coarse. Then all files must be read again.
	n.tune = func(r *Replica) { r.tick = min(r.tick, fsclock.Tick(fsclock.Fine)) }
	n.start()
	settled(t, n)
	var before int
	n.inLoop(func(r *Replica) {
		for path := range files {
			r.catalog.Record(path).Checked += int64(r.tick) // as if it had been read long after its last write
		}
		before = r.scanner.readers.FilesRead()
		n.tryRename("d", "e")
		for _, name := range []string{"0", "1"} {
			n.write("e/"+name, "new")
			recorded := r.catalog.Record("d/" + name)
			n.age("e/"+name, time.Unix(0, recorded.MTime))
			recorded.CTime-- // the clock may not have advanced
		}
		n.tryRename("e/1", "alone")
		r.scanner.scanPath("d", changecheck.ByEvent)
		r.scanner.scanPath("alone", changecheck.ByEvent)
	})
	for _, path := range []string{"e/0", "alone"} {
		until(t, "the edit of "+path+" is published", func() bool {
			e := n.entry(path)
			return e.Live() && e.Content == file("new").Content
		})
	}
	settled(t, n)
	n.inLoop(func(r *Replica) {
		if read := r.scanner.readers.FilesRead() - before; read > largeTree/8 {
			t.Errorf("%d files were read, of which 2 have changed", read)
		}
	})
}

// The old name of a directory may be missed long before the watcher reports the new one. That is no mass deletion.
func TestRenameWithLateEventsIsNotHeld(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", files(largeTree, "old").below("d"))
	settled(t, n)
	n.inLoop(func(r *Replica) { // no event arrives meanwhile
		n.tryRename("d", "e")
		r.scanner.scanPath("d", changecheck.ByEvent)
		r.publishOutgoing(time.Now().Add(time.Second)) // after the pause that ends a burst
	})
	settled(t, n)
	if held := n.status().Held; len(held) > 0 {
		t.Errorf("%d changes are held, want none", len(held))
	}
	if old, moved := n.entry("d").Live(), n.entry("e").Live(); old || !moved {
		t.Errorf("the tree has the old name: %v, and the new one: %v; want only the new one", old, moved)
	}
}
