package replica

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"resonate/internal/test/level"
	"resonate/merkle"
	"resonate/syncproto"
)

// largeDirectory is a directory with more files than fit two bundles.
func largeDirectory() tree {
	tr := tree{}
	for i := range 2*merkle.MaxBundle + 100 {
		tr[fmt.Sprintf("d/f%d", i)] = fmt.Sprint(i)
	}
	return tr
}

// TestLargeDirectoryGoesInBundles also restarts the nodes, which load the bundles from their indexes.
func TestLargeDirectoryGoesInBundles(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for _, late := range []bool{false, true} {
		t.Run(fmt.Sprint("connected late: ", late), func(t *testing.T) {
			t.Parallel()
			tr := largeDirectory()
			a, b := startNode(t, "a", nil), startNode(t, "b", nil)
			single := b.counts("apply.new")
			if !late {
				connect(a, b)
				settled(t, a, b)
			}
			if a.moveIn(tr); late {
				until(t, "a has published", func() bool { return a.entry("d/f999") != nil })
				settled(t, a)
				connect(a, b)
			}
			holds(t, tr, a, b)
			b.wantNoEcho()
			b.wantNothingTemporary()
			if n := single.Load(); n > int64(len(tr)/2) { // the watcher may report the directory in parts
				t.Errorf("files put in place one by one: got %d of %d", n, len(tr))
			}
			for _, n := range []*node{a, b} {
				n.stopNode()
				n.sound()
			}
		})
	}
}

// directoryInPlace has l announce the directory d. It returns a function that makes a further bundle for it.
func (l *liar) directoryInPlace(n *node) (further func(files tree) syncproto.Announcement) {
	n.t.Helper()
	first := l.directoryOf(tree{"a": "one"}, 0)
	l.tells(first)
	until(n.t, "d is in place", func() bool { return n.entry("d/a") != nil })
	return func(files tree) syncproto.Announcement {
		a := l.directoryOf(files, 0)
		a.Entry, a.Below = first.Entry, 0
		return a
	}
}

// TestFurtherBundleJoinsItsDirectory: the directory is renamed into place once, with the files of both bundles.
func TestFurtherBundleJoinsItsDirectory(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	added, single := n.counts("build.add"), n.counts("apply.new")
	l := newLiar(n, 0x11)
	l.meetWithoutContents()
	first, second := l.directoryOf(tree{"a": "one"}, 2), l.directoryOf(tree{"b": "two", "c": "three"}, 0)
	first.Seq, second.Seq, second.Entry = 1, 2, first.Entry
	l.send(&syncproto.Announcements{List: []syncproto.Announcement{first, second}})
	eventually(t, "the folder", func() string { return n.tree().diff(tree{"d/a": "one", "d/b": "two", "d/c": "three"}) })
	l.awaitAcks(1, 2)
	if added.Load()+single.Load() != 0 {
		t.Errorf("files renamed one by one: got %d and %d, want none", added.Load(), single.Load())
	}
	n.wantNoEcho()
	n.wantNothingTemporary()
}

func (l *liar) awaitAcks(seqs ...uint64) {
	for len(seqs) > 0 {
		acked := next[*syncproto.Ack](l).Seqs
		seqs = slices.DeleteFunc(seqs, func(seq uint64) bool { return slices.Contains(acked, seq) })
	}
}

// TestFurtherBundleReplacesNoFile has a user create a file after the last check, just before the renames.
func TestFurtherBundleReplacesNoFile(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	tr := largeDirectory()
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	met := b.once("build.add", func() { b.write("d/f1", "mine") })
	a.moveIn(tr)
	until(t, "a has published", func() bool { return a.entry("d/f999") != nil })
	settled(t, a)
	connect(a, b)
	until(t, "the user has written", met)
	got := sameFolders(t, a, b)
	if len(got) != len(tr)+1 || !hasContent(got, "mine") || !hasContent(got, tr["d/f1"]) {
		t.Errorf("got %d files with the copies %v, want %d and both contents of d/f1", len(got), got.copies(), len(tr)+1)
	}
	b.wantNothingTemporary()
}

// TestFurtherBundleIsCompletedAfterAKill: the files that were renamed count as the peer's, and the others come again.
func TestFurtherBundleIsCompletedAfterAKill(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	tr := largeDirectory()
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	var renames atomic.Int64
	b.on("build.add", func() error {
		if renames.Add(1) <= 5 {
			return nil
		}
		b.dead.Store(true)
		return errKilled
	})
	a.moveIn(tr)
	until(t, "a has published", func() bool { return a.entry("d/f999") != nil })
	settled(t, a)
	connect(a, b)
	until(t, "b is killed", b.dead.Load)
	b.end()
	b.on("build.add", nil)
	b.start()
	holds(t, tr, a, b)
	b.wantNoEcho()
	b.wantNothingTemporary()
	if h := b.history(); len(h) != 0 {
		t.Errorf("history: got %v, want nothing", h)
	}
}
