package storesync_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/store/backend"
	"resonate/internal/store/memory"
)

// limit has the store refuse this machine's objects beyond some more bytes than it has now.
func (m *machine) limit(room int64) {
	var mu sync.Mutex
	quota := m.objects.Size() + room
	m.setHook(func(_ context.Context, c memory.Call, do func() error) error {
		mu.Lock()
		defer mu.Unlock()
		if err := do(); c.Op != backend.Put || m.objects.Size() <= quota {
			return err
		}
		m.objects.Lose(c.Name)
		return backend.ErrFull
	})
}

func (m *machine) findsFull() {
	m.t.Helper()
	if err := m.try(); !errors.Is(err, backend.ErrFull) {
		m.t.Fatalf("the round gives %v, want a full store", err)
	}
}

func TestFullStoreRecoversWithoutTheFileThatDidNotFit(t *testing.T) {
	for _, remedy := range []string{"delete", "ignore"} {
		t.Run(remedy, func(t *testing.T) {
			w := newWorld(t)
			a := w.join("a", "f=one")
			a.setHook(func(_ context.Context, c memory.Call, do func() error) error {
				if c.Op == backend.Put && !strings.HasPrefix(c.Name, "packs") {
					return backend.ErrFull
				}
				return do()
			})
			a.write(noise("large", 1, 1<<20))
			a.findsFull()
			a.limit(0)
			a.findsFull()
			if n := count(a.takeCalls(), backend.Delete, "packs"); n > 0 {
				t.Errorf("%d packs of a waiting file were deleted, want none", n)
			}
			if remedy == "ignore" {
				a.ignore("large")
			} else {
				w.must(os.Remove(a.path("large")))
			}
			a.write("g=two")
			a.sync()
			a.reports("")
			w.join("b").has("f=one", "g=two")
		})
	}
}

// partlyUploaded returns a machine whose head offers a part of a file, which it has deleted since. The store has room
// for one head.
func (w *world) partlyUploaded(large string) *machine {
	a := w.join("a", "f=one")
	a.stop()
	a.write(large)
	a.limit(2500 << 10)
	a.poll = time.Millisecond // a head follows each pack
	a.start()
	a.findsFull()
	a.poll = time.Hour
	a.start()
	a.findsFull()
	a.limit(5 << 10)
	w.must(os.Remove(a.path("large")))
	return a
}

func TestFullStoreDropsThePartsThatAHeadOffers(t *testing.T) {
	w, large := newWorld(t), noise("large", 1, 4<<20)
	a := w.partlyUploaded(large)
	a.write(noise("g", 2, 100<<10))
	a.sync()
	if report, err := a.Check(t.Context(), nil); err != nil || len(report.Problems) > 0 {
		t.Errorf("the check gives %+v and %v, want no problem", report, err)
	}
	a.setHook(nil)
	a.write(large)
	a.sync()
	w.join("b").has("f=one", noise("g", 2, 100<<10), large)
}

func TestMakingRoomKeepsBlocksThatAConcurrentWriterNeeds(t *testing.T) {
	w, large := newWorld(t), noise("large", 1, 4<<20)
	a, b := w.partlyUploaded(large), w.join("b")
	b.write("other-" + large)
	b.publish()
	write := sync.OnceValue(func() error { return b.Sync(t.Context()) })
	a.setHook(func(_ context.Context, c memory.Call, do func() error) error {
		switch {
		case c.Op != backend.Put:
			return do()
		case strings.HasPrefix(c.Name, "heads"):
			return errors.Join(write(), do())
		}
		return backend.ErrFull
	})
	a.findsFull()
	w.join("c").has("f=one", large, "other-"+large)
}

func TestFullStoreKeepsTheLastStoredVersion(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "f=one")
	a.limit(20 << 10)
	a.write(noise("f", 1, 100<<10))
	a.findsFull()
	w.join("b").has("f=one")
}

func TestCollectionNeedsNoRoomForCopies(t *testing.T) {
	w, kept := newWorld(t).withoutHistory(), noise("kept", 1, 100<<10)
	a := w.join("a", kept, noise("d/beside", 2, 200<<10))
	a.write(noise("d/alone", 3, 200<<10))
	a.sync()
	a.limit(50 << 10)
	w.must(os.RemoveAll(a.path("d")))
	a.collect()
	if packs := w.names("packs"); len(packs) != 1 {
		t.Errorf("the store has %v, want one pack", packs)
	}
	w.join("b").has(kept)
}
