package storesync_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"resonate/internal/store/backend"
	"resonate/internal/store/memory"
	"resonate/internal/test/level"
)

func TestStoreIsSmallAfterRewrites(t *testing.T) {
	level.E2E(t)
	w := newWorld(t).withoutHistory()
	var files []string
	fill := func(m *machine, round int) {
		for i := range 8 {
			files = append(files[max(0, len(files)-7):], noise(fmt.Sprint("f", i), byte(8*round+i), 50<<10))
		}
		m.write(files...)
		m.sync()
	}
	a, b := w.join("a"), w.join("b")
	fill(a, 0)
	b.sync()
	fresh := w.objects.Size()
	for round := range 4 {
		fill(a, 1+round)
		b.sync()
		a, b = b, a
	}
	a.collect()
	b.collect()
	if size := w.objects.Size(); size >= 2*fresh {
		t.Errorf("the store has %d bytes, and had %d when it was fresh: %v", size, fresh, w.names(""))
	}
	w.join("c").has(files...)
}

func TestSparseAndSmallPacksAreJoined(t *testing.T) {
	w := newWorld(t).withoutHistory()
	a := w.join("a", noise("large", 1, 100<<10), "f=one")
	a.write("g=two")
	w.must(os.Remove(a.path("large")))
	a.collect()
	if packs := w.names("packs"); len(packs) != 1 || len(w.objects.Bytes(packs[0])) > 8<<10 {
		t.Errorf("the store has %v, and %d bytes", packs, w.objects.Size())
	}
	w.join("b").has("f=one", "g=two")
}

func TestAbsentMachinePinsItsTree(t *testing.T) {
	w := newWorld(t).withoutHistory()
	a := w.join("a", "f=one")
	w.join("b").stop()
	w.must(os.Remove(a.path("f")))
	a.collect()
	if len(w.names("packs")) != 1 {
		t.Errorf("the store has %v, want a pack", w.names(""))
	}
}

func TestNothingIsDeletedWithoutAllHeads(t *testing.T) {
	w := newWorld(t).withoutHistory()
	a, b := w.join("a", "f=one"), w.join("b")
	w.must(os.Remove(a.path("f")))
	a.sync()
	w.objects.Lose(w.names("heads/" + b.replica.Node().String())[0])
	a.collect()
	if len(w.names("packs")) != 1 {
		t.Errorf("the store has %v, want a pack", w.names(""))
	}
}

// beforeHead runs f once, before the machine's next put of a head.
func (m *machine) beforeHead(f func()) {
	var once sync.Once
	m.setHook(func(_ context.Context, c memory.Call, do func() error) error {
		if c.Op == backend.Put && strings.HasPrefix(c.Name, "heads/") {
			once.Do(f)
		}
		return do()
	})
}

// One machine drops a block while another begins to need it. Whichever head comes first, the block stays.
func TestCollectionKeepsBlocksThatAConcurrentWriterNeeds(t *testing.T) {
	for _, ownerWaits := range []bool{true, false} {
		t.Run(fmt.Sprint("the owner waits: ", ownerWaits), func(t *testing.T) {
			w := newWorld(t).withoutHistory()
			owner, writer := w.join("owner", "f=one"), w.join("writer")
			w.must(os.Remove(owner.path("f")))
			for range 2 {
				owner.sync()
				writer.sync()
			}
			writer.write("g=one")
			writer.publish()
			collect, write := func() error { return owner.Collect(t.Context()) }, func() error { return writer.Sync(t.Context()) }
			var err error
			if ownerWaits {
				owner.beforeHead(func() { err = write() })
				w.must(collect())
			} else {
				writer.beforeHead(func() { err = collect() })
				w.must(write())
			}
			w.must(err)
			w.join("new").has("g=one")
		})
	}
}

func TestOrphansAreDeleted(t *testing.T) {
	w := newWorld(t).withoutHistory()
	a := w.join("a", "f=one")
	a.setHook(func(_ context.Context, c memory.Call, do func() error) error {
		if err := do(); c.Op != backend.Put {
			return err
		}
		return backend.ErrAway // the answer is lost
	})
	a.write("g=two")
	if a.try() == nil {
		t.Fatal("the round has succeeded")
	}
	a.setHook(nil)
	w.must(os.Remove(a.path("g")))
	w.objects.Set("notes.txt", nil)
	a.collect()
	if len(w.names("packs")) != 1 || len(w.names("heads")) != 1 || len(w.names("notes")) != 1 {
		t.Errorf("the store has %v", w.names(""))
	}
}
