package replica

import (
	"maps"
	"testing"
	"time"

	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/internal/test/level"
	"resonate/merkle"
)

func TestLargeDirectoryIsDeletedWithOneRename(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	tr := newDirectory(100)
	maps.Copy(tr, tree{"stays": "1"})
	a, b := newNode(t, "a", tr), startNode(t, "b", nil)
	a.o.Burst = reconcile.Burst{Files: 1000, Share: 0.5}
	a.start()
	w := connect(a, b)
	sameFolders(t, a, b)

	moves := b.counts("apply.removeall")
	a.takeOut("d")
	holds(t, tree{"stays": "1"}, a, b)
	if moves.Load() != 1 {
		t.Errorf("applied in %d steps, want one", moves.Load())
	}

	a.moveIn(newDirectory(100))
	sameFolders(t, a, b)
	w.cut()
	a.takeOut("d")
	b.write("d/f1", "changed meanwhile")
	until(t, "both have published", func() bool { return !a.entry("d").Live() && b.entry("d/f1").Size > 1 })
	settled(t, a)
	a.kill()
	a.start()
	w.restore()
	holds(t, tree{"stays": "1", "d/f1": "changed meanwhile"}, a, b)
}

// Releases up to 0.6 announce the deletion of a large directory before their tree has it, under one intent.
// One is killed just then, and a user brings the same files back before the upgrade. They are new.
func TestFilesRestoredAfterAnOldReleasesDeletionAreNew(t *testing.T) {
	t.Parallel()
	tr := newDirectory(100)
	a, b := startNode(t, "a", tr), startNode(t, "b", nil)
	connect(a, b)
	sameFolders(t, a, b)
	a.inLoop(func(r *Replica) {
		o, err := r.begin(merkle.Token{})
		if err == nil {
			tombstone := lostversions.InIntent(reconcile.Publish(r.tree.Get("d"), nil, o.by), o.by)
			err = r.catalog.WriteAhead(index.Intent{Path: "d", Entry: tombstone, Disk: r.catalog.CurrentDisk("d"), Published: true})
		}
		if err != nil {
			t.Error(err)
			return
		}
		r.announceTreeOp(&treeOp{from: "d", state: r.tree.State("d"), by: o.by}, nil)
		for _, p := range r.peers {
			r.sessions.Pump(p)
		}
		for b.entry("d").Live() && t.Context().Err() == nil {
			time.Sleep(time.Millisecond)
		}
		a.dead.Store(true)
	})
	a.kill()
	a.start()
	holds(t, tr, a, b)
}
