package storesync_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/memory"
	"resonate/internal/test/level"
)

// damageKinds are the ways in which a store can damage an object.
var damageKinds = map[string]func(*memory.Store, string){
	"lost":      (*memory.Store).Lose,
	"cut":       func(s *memory.Store, name string) { s.Cut(name, 1000) },
	"altered":   func(s *memory.Store, name string) { s.Alter(name, 2000) },
	"oversized": func(s *memory.Store, name string) { s.Set(name, make([]byte, format.MaxObject+1)) },
}

// The reader keeps its files and says what is wrong. The writer's next round repairs the store.
func TestDamagedObjectsAreReportedAndUploadedAgain(t *testing.T) {
	level.Slow(t)
	for how, damage := range damageKinds {
		for _, dir := range []string{"packs/", "trees/", "heads/"} {
			t.Run(how+" "+dir[:5], func(t *testing.T) {
				w := newWorld(t)
				a, b := w.join("a", "f=one", "g=two"), w.join("b")
				a.write("f=three")
				a.sync()
				for _, name := range w.names(dir + a.replica.Node().String()) {
					damage(w.objects, name)
				}
				b.sync()
				b.has("f=one", "g=two")
				b.reports("a (" + a.replica.Node().Short())
				a.sync()
				b.sync()
				b.has("f=three", "g=two")
				b.reports("")
			})
		}
	}
}

func TestCheckFindsDamageAndTheNextRoundRepairsIt(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "f=one")
	check := func(problems int) {
		t.Helper()
		if report, err := a.Check(t.Context(), nil); err != nil || len(report.Problems) != problems {
			t.Fatalf("Check: %+v, %v; want %d problems", report, err, problems)
		}
	}
	check(0)
	for _, name := range slices.Concat(w.names("packs"), w.names("trees"), w.names("heads")) {
		w.objects.Alter(name, 2000)
	}
	check(4) // the three objects, and the file
	a.sync()
	check(0)
	w.join("b").has("f=one")
}

func TestDailyListingFindsLostPacks(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "f=one")
	w.objects.Lose(w.names("packs")[0])
	a.collect()
	w.join("b").has("f=one")
}

// Machines that have joined since a content was lost for good still sync with each other.
func TestLostContentIsReportedAndBlocksNoOtherFile(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "lost=one")
	lost := w.names("packs")[0]
	a.write("kept=two")
	a.sync()
	a.write("later=three") // its head has a horizon
	a.sync()
	a.stop()
	w.objects.Lose(lost)
	b := w.join("b", "new=four")
	b.reports(`lacks the content of the file "lost"`)
	if root, _, err := b.replica.Export(t.Context(), nil); err != nil || root.Members[0].Seen.Of(a.replica.Node()) != 0 {
		t.Errorf("b claims to have seen changes that it lacks: %v, %v", root, err)
	}
	w.join("c").has("kept=two", "later=three", "new=four")
}

func TestRollbackOfTheStoreUndoesNoChange(t *testing.T) {
	w := newWorld(t)
	a, b := w.join("a", "f=one", "g=two"), w.join("b")
	old := w.objects.Snapshot()
	a.write("f=three")
	w.must(os.Remove(a.path("g")))
	a.sync()
	b.sync()
	w.objects.Restore(old)
	b.start()
	b.sync()
	b.has("f=three")
	b.reports("went back to an earlier one")
	w.join("c").has("f=three")
	a.sync()
	b.sync()
	b.reports("")
}

// The old head has a conflict copy that all machines have deleted since. Its tombstone is gone.
func TestOldHeadIsNotPlayed(t *testing.T) {
	w := newWorld(t)
	a, b := w.join("a"), w.join("b")
	a.write("f=\x00a")
	b.write("f=\x00b")
	turns := func() {
		for range 3 {
			a.sync()
			b.sync()
		}
	}
	turns()
	old := w.objects.Snapshot()
	for file := range a.files() {
		if name, _, _ := strings.Cut(file, "="); name != "f" {
			w.must(os.Remove(a.path(name)))
		}
	}
	turns()
	w.objects.Restore(old)
	a.sync()
	if files := w.join("c").files(); len(files) != 1 {
		t.Errorf("a new machine has %v, want only f", files)
	}
}

func TestStoreWithoutItsKeyIsAway(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "f=one")
	whole := w.objects.Snapshot()
	for _, lost := range [][]string{{backend.KeyName}, w.names("")} {
		for _, name := range lost {
			w.objects.Lose(name)
		}
		before := w.names("")
		a.write("f=two")
		if err := a.try(); !errors.Is(err, backend.ErrAway) || !slices.Equal(w.names(""), before) {
			t.Errorf("without %v: %v, and the store has %v", lost, err, w.names(""))
		}
		a.has("f=two")
	}
	w.objects.Restore(whole)
	a.sync()
	a.reports("")
}

func TestFullStoreIsStillRead(t *testing.T) {
	w := newWorld(t)
	a, b := w.join("a"), w.join("b")
	a.write("f=one")
	a.sync()
	b.write("g=two")
	full := func(_ context.Context, c memory.Call, do func() error) error {
		if c.Op == backend.Put {
			return backend.ErrFull
		}
		return do()
	}
	b.setHook(full)
	if err := b.try(); !errors.Is(err, backend.ErrFull) || b.Status().Uploaded {
		t.Errorf("Sync: %v, and the status is %+v", err, b.Status())
	}
	b.reports(backend.ErrFull.Error())
	b.has("f=one", "g=two")
	c := w.machine("c")
	c.setHook(full)
	c.start()
	if err := c.try(); !errors.Is(err, backend.ErrFull) {
		t.Errorf("Sync of a new machine: %v", err)
	}
	c.has("f=one")
	b.setHook(nil)
	b.sync()
}
