package replica

import (
	"maps"
	"os"
	"testing"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/reconcile"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// TestAnnouncedVersionSurvivesAKill kills a node that has notified a peer of a change, or acknowledged one of the
// peer's, and has written no group since. What its user does then, while it does not run, is a change of what was
// reported: that the folder looks as in the last group is no sign of nothing having changed.
func TestAnnouncedVersionSurvivesAKill(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	base := tree{"f": "f", "d/x": "x", "d/y": "y", "d/s/z": "z", "e/x": "other"}
	without := func(gone ...string) tree {
		tr := tree{}
		maps.Copy(tr, base)
		for _, p := range gone {
			delete(tr, p)
		}
		return tr
	}
	with := func(tr tree, p, c string) tree {
		tr[p] = c
		return tr
	}
	move := func(n *node, from, to string) {
		n.t.Helper()
		if err := os.Rename(n.path(from), n.path(to)); err != nil {
			n.t.Fatal(err)
		}
	}
	for _, row := range []struct {
		name      string
		own       func(a *node) // what its user does, and it tells
		peer      func(b *node) // what a user of the peer does, and it acknowledges
		announced tree
		then      func(a *node) // while it does not run
		want      tree
	}{
		{name: "made, and deleted again", own: func(a *node) { a.write("new", "new") }, announced: with(without(), "new", "new"),
			then: func(a *node) { a.remove("new") }, want: base},
		{name: "moved, and back", own: func(a *node) { move(a, "f", "g") }, announced: with(without("f"), "g", "f"),
			then: func(a *node) { move(a, "g", "f") }, want: base},
		{name: "moved twice", own: func(a *node) { move(a, "f", "g") }, announced: with(without("f"), "g", "f"),
			then: func(a *node) { move(a, "g", "h") }, want: with(without("f"), "h", "f")},
		{name: "directory moved, and back", own: func(a *node) { move(a, "d", "c") },
			announced: tree{"f": "f", "c/x": "x", "c/y": "y", "c/s/z": "z", "e/x": "other"},
			then:      func(a *node) { move(a, "c", "d") }, want: base},
		{name: "deleted, and put back", own: func(a *node) { move(a, "f", "../f") }, announced: without("f"),
			then: func(a *node) { move(a, "../f", "f") }, want: base},
		{name: "directory deleted, and put back", own: func(a *node) { move(a, "d", "../d") }, announced: tree{"f": "f", "e/x": "other"},
			then: func(a *node) { move(a, "../d", "d") }, want: base},
		{name: "made by the peer, and deleted", peer: func(b *node) { b.write("new", "new") }, announced: with(without(), "new", "new"),
			then: func(a *node) { a.remove("new") }, want: base},
		{name: "directory made by the peer, and deleted", peer: func(b *node) { b.write("new/sub/x", "new") }, announced: with(without(), "new/sub/x", "new"),
			then: func(a *node) { a.remove("new") }, want: base},
		{name: "moved by the peer, and back", peer: func(b *node) { move(b, "f", "g") }, announced: with(without("f"), "g", "f"),
			then: func(a *node) { move(a, "g", "f") }, want: base},
		{name: "directory moved by the peer, and back", peer: func(b *node) { move(b, "d", "c") },
			announced: tree{"f": "f", "c/x": "x", "c/y": "y", "c/s/z": "z", "e/x": "other"},
			then:      func(a *node) { move(a, "c", "d") }, want: base},
		{name: "emptied by the peer, and removed", peer: func(b *node) { b.remove("e/x") }, announced: with(without("e/x"), "e/", ""),
			then: func(a *node) { a.remove("e") }, want: without("e/x")},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", base), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, base, a, b)
			a.on("commit.index", func() error { return errKilled })
			if row.own != nil {
				row.own(a)
			} else {
				row.peer(b)
			}
			holds(t, row.announced, a, b)
			w.cut()
			a.kill()
			row.then(a)
			a.on("commit.index", nil)
			a.start()
			w.restore()
			holds(t, row.want, a, b)
			if copies := a.tree().copies(); len(copies) > 0 {
				t.Errorf("conflict copies: %q", copies)
			}
		})
	}
}

// TestRestartDoesNotReviveAPartlyDeletedDirectory has a node know that a directory was deleted, and not yet that all in
// it was, when it is killed: alone, it does not make the directory known again.
func TestRestartDoesNotReviveAPartlyDeletedDirectory(t *testing.T) {
	t.Parallel()
	base := tree{"d/x": "x", "rest": "rest"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	w.cut()
	a.remove("d")
	settled(t, a)
	gone := a.entry("d")
	b.inLoop(func(r *Replica) { r.backlog.enqueue(&incoming{path: "d", theirs: gone}) })
	until(t, "b has the deletion of the directory", func() bool { e := b.entry("d"); return e != nil && !e.Live() })
	settled(t, b)
	b.kill()
	b.start()
	settled(t, b)
	b.inLoop(func(r *Replica) {
		r.sessions.LastChange = time.Time{} // all has settled
		r.applier.finishDirs(time.Now())
	})
	w.restore()
	holds(t, tree{"rest": "rest"}, a, b)
}

// TestNodeKilledBeforeItsFirstCommitStillAwaitsItsPeer kills a new node that has met another: a directory that this one
// deletes, too, awaits what it has to tell of what is there.
func TestNodeKilledBeforeItsFirstCommitStillAwaitsItsPeer(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"d/f": "f"}), newNode(t, "b", nil)
	b.on("commit.index", func() error { return errKilled })
	b.start()
	w := connect(a, b)
	holds(t, tree{"d/f": "f"}, a, b)
	w.cut()
	b.kill()
	b.start()
	var other merkle.NodeID
	a.inLoop(func(r *Replica) { other = r.self })
	b.inLoop(func(r *Replica) {
		if !r.isAway(other) {
			t.Errorf("b knows of the members %v, and not that a is away", r.members)
		}
	})
}

// TestImpliedDirectoryIsDeletedWithItsLastFile has the event of a directory come between the moment in which it is to
// be made known again and that in which it is, and what lived in it be deleted then: it goes, too.
func TestImpliedDirectoryIsDeletedWithItsLastFile(t *testing.T) {
	t.Parallel()
	base := tree{"d/x": "x", "rest": "rest"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	w.cut()
	a.remove("d")
	settled(t, a)
	gone := a.entry("d")
	b.inLoop(func(r *Replica) { r.backlog.enqueue(&incoming{path: "d", theirs: gone}) })
	until(t, "b has the deletion of the directory", func() (has bool) {
		b.inLoop(func(r *Replica) {
			if e := r.tree.Get("d"); e == nil || e.Live() {
				return
			}
			has = true
			members := r.members
			r.members = nil             // nobody has more to tell
			r.applier.finishDelete("d") // at once, before the loop does
			r.members = members
			if r.at("d").change == nil {
				t.Error("the directory is not to be made known again")
			}
			r.scanner.scanPath("d", changecheck.ByEvent)
		})
		return has
	})
	w.restore()
	holds(t, tree{"rest": "rest"}, a, b)
}

// TestDirectoryDeletionIsAnnouncedAfterItsContents has the deletion of a file wait for another's lock: the directory in
// which it was is not announced as deleted before.
func TestDirectoryDeletionIsAnnouncedAfterItsContents(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"d/e/x": "x", "d/y": "y"})
	settled(t, a)
	a.inLoop(func(r *Replica) {
		waits := &change{path: "d/e/x"}
		r.paths.setChange(waits.path, waits)
		var out []string
		for _, c := range r.ordered(&change{path: "d/y"}, &change{path: "d/e"}, &change{path: "d"}) {
			out = append(out, c.path)
		}
		if len(out) != 1 || out[0] != "d/y" || r.at("d").change == nil || r.at("d/e").change == nil {
			t.Errorf("%q go, and %d wait; want d/y alone to go", out, r.paths.count(changedHere))
		}
		for path := range r.paths.with(changedHere) {
			r.paths.setChange(path, nil)
		}
	})
}

// ordered returns those of some changes that the order of the tree lets go now.
func (r *Replica) ordered(changes ...*change) []cleared {
	var list []cleared
	for _, c := range changes {
		list = append(list, cleared{change: c, facts: &reconcile.Facts{Change: reconcile.Change{Found: true, Attrs: c.attrs}, Examined: true}})
	}
	return r.publisher.inOrder(list, time.Now())
}
