package replica

import (
	"os"
	"strings"
	"testing"

	"resonate/internal/folder/ignore"
	"resonate/internal/test/safety"
	"resonate/locking"
	"resonate/merkle"
)

// undoable has f change a node's folder as a command does that runs under the lock of dir, and may be undone.
func (n *node) undoable(dir string, f func()) locking.RequestID {
	n.t.Helper()
	id := locking.RequestID{1, 2}
	if err := n.replica().HoldUndoable(n.t.Context(), id, locking.Scope{Kind: locking.Tree, Path: dir}); err != nil {
		n.t.Fatalf("copy %s of %s: %v", dir, n.name, err)
	}
	f()
	return id
}

// state is what is synced on a node, as a hash.
func (n *node) state() (h merkle.Hash) {
	n.t.Helper()
	n.inLoop(func(r *Replica) { h = r.tree.Root().State })
	return h
}

// ruin makes every kind of change that a command can make to the installed files, including writes in place.
func (n *node) ruin() {
	n.t.Helper()
	n.write(ignore.Name, "/share\n") // of what is there
	n.upgrade()
	for _, err := range []error{
		os.WriteFile(n.path("else"), []byte("in place"), 0o600),
		os.Chmod(n.path("share/doc"), 0o600),
		os.Rename(n.path("bin"), n.path("moved")),
		os.Chmod(n.path("share"), 0o700),
	} {
		if err != nil {
			n.t.Fatal(err)
		}
	}
}

// No peer sees any of it, and the history has what the command wrote.
func TestUndoRevertsAllThatACommandDid(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", installed), startNode(t, "b", nil)
	connect(a, b)
	holds(t, installed, a, b)
	before := a.state()
	id := a.undoable("", a.ruin)
	a.awaitRead()
	if err := a.replica().UndoBatch(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	holds(t, installed, a, b)
	if a.state() != before {
		t.Error("the synced state is not the one from before the command")
	}
	for _, content := range []string{"version 2", "in place", "new"} {
		if !a.keeps(content) {
			safety.Errorf(t, "what the command wrote is lost: %q", content)
		}
		if b.keeps(content) {
			t.Errorf("the peer has seen %q", content)
		}
	}
}

// awaitRead waits until a node has read all that was changed in its folder. It is for a node that cannot settle yet.
func (n *node) awaitRead() {
	n.t.Helper()
	if err := n.replica().AwaitRead(n.t.Context(), locking.Scope{Kind: locking.Tree}); err != nil {
		n.t.Fatal(err)
	}
}

// Peers normally begin to fetch a large file before it is published. They must not if it may still be undone.
func TestFileOfAnUndoableCommandIsNotOffered(t *testing.T) {
	t.Parallel()
	a, b := newNode(t, "a", tree{"f": "before"}), startNode(t, "b", nil)
	a.tune = func(r *Replica) { r.blocks.OfferPause = 0 }
	a.start()
	connect(a, b)
	holds(t, tree{"f": "before"}, a, b)
	film := strings.Repeat(noise(1, 1<<20), 2*longFile>>20)
	id := a.undoable("", func() { a.write("film", film) })
	a.awaitRead()
	b.inLoop(func(r *Replica) {
		if len(r.backlog.fetcher.Prefetches())+r.backlog.parts.Len() > 0 {
			t.Error("the peer was offered a file that may be undone")
		}
	})
	if err := a.replica().KeepBatch(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if err := a.replica().EndBatch(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	holds(t, tree{"f": "before", "film": film}, a, b)
}
