package replica

import (
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"resonate/beneath"
	"resonate/folder"
)

// keepsApart has nothing renamed into the directory dir of the node from elsewhere, nor out of it: as if it had an
// encryption policy or a quota project of its own.
func (n *node) keepsApart(dir string) {
	beside := func() error {
		entries, err := os.ReadDir(n.path(dir))
		for _, e := range entries {
			if folder.IsBeside(e.Name()) {
				return nil
			}
		}
		if err != nil {
			return err
		}
		return syscall.EXDEV
	}
	n.on("apply.new", beside)
	n.on("apply.swap", beside)
	var kept atomic.Int64
	n.on("history.move", func() error {
		if beside() == nil && kept.Add(1)%2 == 1 { // then what was copied
			return syscall.EXDEV
		}
		return nil
	})
	for _, whole := range []beneath.Label{"build.land", "apply.removeall", "apply.rename", "apply.link"} {
		n.on(whole, func() error { return syscall.EXDEV })
	}
}

// TestDirectoryThatStaysApart has changes of all kinds come to a directory into which nothing can be renamed.
func TestDirectoryThatStaysApart(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("longer than what is copied at once ", 1000)
	a, b := startNode(t, "a", tree{"enc/old": "1", "enc/link": "-> old", "enc/gone": "deleted"}), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, a.tree(), a, b)
	b.keepsApart("enc")
	b.inLoop(func(r *Replica) { r.temps.CopyLimit = int64(len(long)) - 1 })
	a.write("enc/new", "2")
	a.write("enc/old", "3")
	a.write("enc/long", long)
	a.remove("enc/gone")
	a.remove("enc/link")
	if err := os.Symlink("new", a.path("enc/link")); err != nil {
		t.Fatal(err)
	}
	want := tree{"enc/new": "2", "enc/old": "3", "enc/long": long, "enc/link": "-> new"}
	holds(t, want, a, b)
	until(t, "the history has what was displaced", func() bool { return b.keeps("1") && b.keeps("deleted") })
	a.remove("enc/long")
	delete(want, "enc/long")
	holds(t, want, a, b)
	until(t, "the history has the long file", func() bool { return b.keeps(long) })
	w.cut()
	if err := b.end(); err != nil {
		t.Fatal(err)
	}
	left := tree{"enc/.resonate-tmp-0123abcd-1": "of a user", "enc/.resonate-tmp-0123abcd-2.part": "of nobody"}
	left.write(t, b.dir)
	b.start()
	w.restore()
	holds(t, want, a, b)
	until(t, "the history has what may be a user's", func() bool { return b.keeps("of a user") })
	if b.keeps("of nobody") {
		t.Errorf("after a restart the history holds %v", b.history())
	}
}

// TestNothingLeavesDirectoryThatStaysApart deletes a file where it cannot be renamed away: it waits beside its path
// until it is in the history.
func TestNothingLeavesDirectoryThatStaysApart(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"enc/gone": "deleted", "enc/stays": "1"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, a.tree(), a, b)
	var beside atomic.Bool
	b.on("history.move", func() error {
		entries, err := os.ReadDir(b.path("enc"))
		for _, e := range entries {
			if folder.IsBeside(e.Name()) {
				beside.Store(true)
			}
		}
		return err
	})
	b.inLoop(func(r *Replica) { r.paths.mark("enc", noRenames) })
	a.remove("enc/gone")
	holds(t, tree{"enc/stays": "1"}, a, b)
	until(t, "the history has it", func() bool { return b.keeps("deleted") })
	if !beside.Load() {
		t.Error("it was renamed into another directory")
	}
}
