package storesync_test

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"testing"

	"resonate/internal/store/backend"
	"resonate/internal/store/memory"
	"resonate/internal/test/level"
)

// allocations counts the allocations of some calls, and returns those of one.
func allocations(calls int, do func(i int)) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := range calls {
		do(i)
	}
	runtime.ReadMemStats(&after)
	return (after.Mallocs - before.Mallocs) / uint64(calls)
}

// many returns n files below a directory.
func many(dir string, n int) (files []string) {
	for i := range n {
		files = append(files, fmt.Sprintf("%s/%02x/%038x=%s %d", dir, i/50, i, dir, i))
	}
	return files
}

// costs returns the allocations of some kinds of work. The folder has n each of plain files, git objects, ignored
// files, tombstones and earlier versions. It also has a withheld file, and a retired writer.
func costs(t *testing.T, n int) map[string]uint64 {
	w := newSerialWorld(t)
	old := w.join("old", append(many("plain", n), noise("film", 1, 2<<20))...)
	a, b := w.join("a", "note=0", "my.key=old"), w.join("b")
	w.join("away").stop()
	b.ignore("ignored")
	a.write(append(many("r/.git/objects", n), many("ignored", n)...)...)
	a.write(many("gone", n)...)
	a.sync()
	w.must(os.RemoveAll(a.path("gone")))
	a.write("my.key=private")
	a.ignore("*.key")
	a.sync()
	old.sync()
	old.stop()
	a.retire(old)
	_ = b.try() // it stops
	w.must(b.Resume(t.Context()))
	defer a.stop()
	defer b.stop()
	const saves = 35 // segments are joined meanwhile
	save := func(i int) {
		a.write(fmt.Sprint("note=", i+1))
		a.sync()
		b.sync()
	}
	allocations(saves, save) // the first join takes in the segments of the work so far
	all := map[string]uint64{
		"a save":        allocations(saves, save),
		"an idle round": allocations(saves, func(int) { a.sync(); b.sync() }),
	}
	a.setHook(func(context.Context, memory.Call, func() error) error { return backend.ErrAway })
	all["a save while the store is away"] = allocations(saves, func(i int) {
		a.write(fmt.Sprint("note=away ", i))
		_ = a.try()
	})
	if !b.files()[fmt.Sprint("note=", saves)] {
		t.Error("the last save has not arrived")
	}
	return all
}

// Each entry that a walk visits costs an allocation or two.
func TestRoundsCostTheSameInALargeFolder(t *testing.T) {
	level.Slow(t)
	if level.RanAlone(t) {
		return
	}
	const few, more = 200, 1500
	small, large := costs(t, few), costs(t, more)
	for work, want := range small {
		t.Logf("%s: %d allocations, and %d in the large folder", work, want, large[work])
		if large[work] > want+more/2 {
			t.Errorf("%s takes %d allocations in the large folder, want about %d as in the small one", work, large[work], want)
		}
	}
}

func TestHistoryIsMeasuredOnRequest(t *testing.T) {
	a := newWorld(t).join("a", append(many("d", 300), "note=one")...)
	a.change("note=two")
	before := a.Status().History.Versions
	for range 10 { // it gives up if the machine stalls
		a.MeasureHistory(t.Context())
	}
	if after := a.Status().History.Versions; before != 0 || after != 1 {
		t.Errorf("the history has %d versions after the save, and %d after the request; want 0 and 1", before, after)
	}
}
