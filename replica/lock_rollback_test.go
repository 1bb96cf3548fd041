package replica

import (
	"context"
	"errors"
	"strings"

	"os"
	"testing"

	"resonate/beneath"
	"resonate/ignore"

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

// state is what is agreed on a node, as a hash.
func (n *node) state() (h merkle.Hash) {
	n.t.Helper()
	n.inLoop(func(r *Replica) { h = r.tree.Root().State })
	return h
}

// ruin does to installed all that a command can do, and writes in place.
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

// TestUndo undoes all that a command did: nobody has seen any of it, and the history has what it wrote.
func TestUndo(t *testing.T) {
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
		t.Error("something else is agreed than before")
	}
	for _, content := range []string{"version 2", "in place", "new"} {
		if !a.keeps(content) {
			t.Errorf("what the command wrote is lost: %q", content)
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

// TestUndoAwaitsPeers has a peer change, move and delete files where a command runs that is undone: that is in neither
// one's way.
func TestUndoAwaitsPeers(t *testing.T) {
	before := tree{"edited": "1", "moved/here": "2", "deleted/f": "3", "else": "4"}
	a, b := startNode(t, "a", before), startNode(t, "b", nil)
	connect(a, b)
	holds(t, before, a, b)
	id := a.undoable("", func() { a.write("edited", "by the command"); a.write("else", "too") })
	b.write("edited", "by a peer")
	b.remove("deleted")
	if err := os.Rename(b.path("moved"), b.path("there")); err != nil {
		t.Fatal(err)
	}
	settled(t, b)
	until(t, "the peer's change waits", func() (waits bool) {
		a.inLoop(func(r *Replica) { waits = len(r.at("edited").incoming) > 0 })
		return waits
	})
	if d := a.tree().diff(tree{"edited": "by the command", "moved/here": "2", "deleted/f": "3", "else": "too"}); d != "" {
		t.Errorf("something came in while the command ran: %s", d)
	}
	if err := a.replica().UndoBatch(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	holds(t, tree{"edited": "by a peer", "there/here": "2", "else": "4"}, a, b)
}

// TestUndoSurvivesAKill kills a node at each step of the undoing, and sees that its next run ends what was begun.
func TestUndoSurvivesAKill(t *testing.T) {
	for _, label := range []beneath.Label{
		"history.move", "undo.mkdir", "restore.move", "restore.exchange", "undo.link", "undo.chmod", "undo.mtime", "undo.over", "build.remove",
	} {
		t.Run(string(label), func(t *testing.T) {
			t.Parallel()
			a := newNode(t, "a", installed)
			if err := os.Link(a.path("else"), a.path("share/else")); err != nil {
				t.Fatal(err)
			}
			a.start()
			settled(t, a)
			before, want := a.state(), a.tree()
			id := a.undoable("", a.ruin)
			killed := a.once(label, func() { a.dead.Store(true) })
			go func(r *Replica) { _ = r.UndoBatch(context.Background(), id) }(a.replica())
			until(t, "it comes to that", killed)
			a.kill()
			a.on(label, nil)
			a.start()
			// As an unlock does.
			if err := errors.Join(a.replica().UndoBatch(t.Context(), id), a.replica().EndBatch(t.Context(), id)); err != nil {
				t.Fatal(err)
			}
			holds(t, want, a)
			if a.state() != before {
				t.Error("something else is agreed than before")
			}
			for _, content := range []string{"version 2", "in place", "new"} {
				if !a.keeps(content) {
					t.Errorf("what the command wrote is lost: %q", content)
				}
			}
		})
	}
}

// TestUndoRefuses names what could not be put back before a command begins.
func TestUndoRefuses(t *testing.T) {
	a := newNode(t, "a", tree{"dir/f": "two names", "alone/g": "one"})
	if err := os.Link(a.path("dir/f"), a.path("outside")); err != nil {
		t.Fatal(err)
	}
	a.start()
	settled(t, a)
	hold := func(dir string) error {
		return a.replica().HoldUndoable(t.Context(), locking.RequestID{3}, locking.Scope{Kind: locking.Tree, Path: dir})
	}
	if err := hold("dir"); err == nil || !strings.Contains(err.Error(), "dir/f") {
		t.Errorf("a file with another name outside: got %v", err)
	}
	if err := hold("alone"); err != nil { // nothing is left of the other one
		t.Errorf("after that: %v", err)
	}
}

// TestUndoableIsOfferedToNobody has a command write a long file: peers do not fetch it before it is let out, as they do
// of others.
func TestUndoableIsOfferedToNobody(t *testing.T) {
	a, b := newNode(t, "a", tree{"f": "before"}), startNode(t, "b", nil)
	a.tune = func(r *Replica) { r.blocks.OfferPause = 0 }
	a.start()
	connect(a, b)
	holds(t, tree{"f": "before"}, a, b)
	film := strings.Repeat(noise(1, 1<<20), 2*longFile>>20)
	id := a.undoable("", func() { a.write("film", film) })
	a.awaitRead()
	b.inLoop(func(r *Replica) {
		if r.paths.count(beingPrefetched)+r.parts.Len() > 0 {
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
