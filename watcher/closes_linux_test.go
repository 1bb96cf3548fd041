//go:build !portable

package watcher

import (
	"maps"
	"os"
	"slices"
	"testing"
	"time"
)

// TestClosed closes files that were open for writing, without any write event.
func TestClosed(t *testing.T) {
	r := newRig(t, func(root string) { do(t, root, "mkdir d/s\nwrite d/s/f\nwrite g") }, nil).start()
	closeAll := func(names ...string) {
		t.Helper()
		for _, name := range names {
			f, err := os.OpenFile(r.abs(name), os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			f.Close()
		}
		r.flush()
		if got := r.Closed(); !slices.Equal(got, names) {
			t.Errorf("reported as closed: %q, want %q", got, names)
		}
	}
	closeAll("d/s/f", "g")
	if got := r.reported(); len(got) > 0 {
		t.Errorf("reported: %q, want nothing", got)
	}
	if err := os.Rename(r.abs("d"), r.abs("moved")); err != nil {
		t.Fatal(err)
	}
	r.flush()
	closeAll("moved/s/f")

	// Without a flush, a batch signals the change.
	f, err := os.OpenFile(r.abs("g"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	r.until("reported by itself", func() bool { return slices.Equal(r.Closed(), []string{"g"}) })

	// Other watches come first.
	if !r.feed.closes.yield() || r.feed.closes.yield() {
		t.Error("the watches were not given back once")
	}
	closeAll()
	do(t, r.root, "mkdir new")
	r.flush()
}

// TestOrdinaryWriteIsReportedOnce has files closed of which the next batch says that they were written to: that adds
// nothing.
func TestOrdinaryWriteIsReportedOnce(t *testing.T) {
	w := &Watcher{pending: newPending(), closed: map[string]bool{"written": true, "touched": true, "mapped": true}, closedOut: make(map[string]bool)}
	w.pending.add("written", Content)
	w.pending.add("touched", Attributes)
	w.publishClosed()
	if got := slices.Sorted(maps.Keys(w.closedOut)); !slices.Equal(got, []string{"mapped", "touched"}) {
		t.Errorf("reported as closed: %q, want all but what was written", got)
	}
}

// TestClosedFileStopsSettling has a file closed before its next check: the next batch has it, with any later change.
func TestClosedFileStopsSettling(t *testing.T) {
	r := newRig(t, func(root string) { do(t, root, "write closed\nwrite open") }, nil)
	defer r.stop()
	r.setBusy("open", true) // by a second writer
	for _, name := range []string{"closed", "open"} {
		fi, err := os.Stat(r.abs(name))
		if err != nil {
			t.Fatal(err)
		}
		r.settle(name, r.newSettler(name, fi, Content, time.Now()), written)
		r.closed[name] = true
	}
	if r.publishClosed(); !slices.Equal(r.pending.take().Paths, []string{"closed"}) {
		t.Error("the batch does not have just the file that has no writer left")
	}
}

// With many folders, the instances for closes make room for those that the feeds need.
func TestClosesYieldTheirInstances(t *testing.T) {
	var n instanceCount
	var all []*closes
	open := func() (count int) {
		for _, c := range all {
			if c.isOpen() {
				count++
			}
		}
		return count
	}
	for i, want := range []int{1, 2, 3, 3, 2} { // 7 of a limit of 8 are used
		c := openCloses()
		defer c.close()
		if !c.isOpen() {
			t.Fatal("the user's inotify instances are used up")
		}
		all = append(all, c)
		if n.add(c, 8); open() != want {
			t.Errorf("with %d feeds, %d report closes, want %d", i+1, open(), want)
		}
	}
	freed := 0
	for n.freeOne() {
		freed++
	}
	if freed != 2 || open() != 0 {
		t.Errorf("%d were freed and %d are left, want 2 and 0", freed, open())
	}
}
