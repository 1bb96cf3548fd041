package replica

import (
	"strings"
	"testing"
	"time"

	"resonate/locking"
)

// together has f change a node's folder as a command does that runs under the lock of dir.
func (n *node) together(dir string, f func()) {
	n.t.Helper()
	id := locking.RequestID{1}
	n.replica().HoldBatch(id, locking.Scope{Kind: locking.Tree, Path: dir})
	f()
	if err := n.replica().EndBatch(n.t.Context(), id); err != nil {
		n.t.Fatalf("end the batch of %s: %v", n.name, err)
	}
}

// An installation is what a command makes of a folder: of each kind of change one at least.
var (
	installed = tree{"bin/tool": "version 1", "bin/old": "gone soon", "share/doc": "of version 1", "kind": "a file", "else": "untouched"}
	upgraded  = tree{
		"bin/tool": "version 2", "share/doc": "of version 2", "kind/now": "a directory", "lib/a/b": "new", "link": "-> lib/a/b",
		"share/large": noise(1, 3<<20), "else": "untouched",
	}.storable()
)

// upgrade makes installed upgraded.
func (n *node) upgrade() {
	n.t.Helper()
	n.remove("bin/old")
	n.remove("kind")
	for p := range upgraded {
		if installed[p] != upgraded[p] {
			n.remove(p)
		}
	}
	changed := tree{}
	for p, c := range upgraded {
		if installed[p] != c {
			changed[p] = c
		}
	}
	changed.write(n.t, n.dir)
}

// awaitsOne tells whether all parts of a batch but one have what they need.
func (n *node) awaitsOne() (so bool) {
	n.t.Helper()
	n.inLoop(func(r *Replica) {
		for _, p := range r.receiver.inBatches {
			waiting := 0
			for in := range p.parts {
				if !in.packed() && !in.deletes() { // a deletion needs nothing, but follows the new files
					waiting++
				}
			}
			so = p.announced && waiting == 1
		}
	})
	return so
}

// TestStopDiscardsTheDownloadsOfAnIncompleteBatch ends a node that has all of a batch but one file. What it has fetched
// is nobody's: nothing of it is kept as lost.
func TestStopDiscardsTheDownloadsOfAnIncompleteBatch(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", installed), startNode(t, "b", nil)
	connect(a, b)
	holds(t, installed, a, b)
	held := make(chan struct{})
	b.on("fetch.whole", func() error { <-held; return nil })
	a.together("", a.upgrade)
	until(t, "all but one wait", b.awaitsOne)
	time.AfterFunc(50*time.Millisecond, func() { close(held) }) // which the end waits for
	if err := b.end(); err != nil {
		t.Fatal(err)
	}
	b.start()
	holds(t, upgraded, a, b)
	for p := range b.history() {
		if strings.HasPrefix(p, "lost+found") {
			t.Errorf("kept: %s", p)
		}
	}
}
