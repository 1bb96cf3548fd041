package replica

import (
	"os"
	"slices"
	"testing"
	"time"

	"resonate/reconcile"
)

// lateScan has the first scan of the next run begin when the function is called that it returns.
func (n *node) lateScan() (begin func()) {
	n.tune = func(r *Replica) { r.scans++ }
	return func() {
		n.inLoop(func(r *Replica) {
			r.scans--
			clear(r.rescan)
			r.startScan("", true)
		})
	}
}

// TestPeersBeforeTheFirstScan has a peer's changes come in after a loss of power before the first scan has seen what
// that has left.
func TestPeersBeforeTheFirstScan(t *testing.T) {
	t.Parallel()
	base := tree{"f": "agreed", "d/x": "x", "d/y": "y", "g": "stays"}
	for _, row := range []struct {
		name string
		disk func(a *node)
		peer func(b *node)
		told string // of which a hears
		want tree
	}{
		{
			name: "debris, changed at the peer", disk: func(a *node) { a.spoil("f", "") },
			peer: func(b *node) { b.write("f", "newer") }, told: "f",
			want: tree{"f": "newer", "d/x": "x", "d/y": "y", "g": "stays"},
		},
		{
			name: "debris, deleted at the peer", disk: func(a *node) { a.spoil("f", "") },
			peer: func(b *node) { b.remove("f") }, told: "f",
			want: tree{"d/x": "x", "d/y": "y", "g": "stays"},
		},
		{
			name: "missing directory, one more in it at the peer", disk: func(a *node) { a.remove("d") },
			peer: func(b *node) { b.write("d/new", "new") }, told: "d/new",
			want: tree{"f": "agreed", "d/new": "new", "g": "stays"},
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", base), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, base, a, b)
			w.cut()
			a.kill()
			row.disk(a)
			row.peer(b)
			settled(t, b)
			a.o.BootID = "boot-2"
			scan := a.lateScan()
			a.start()
			w.restore()
			until(t, "a has heard of "+row.told, func() (has bool) {
				a.inLoop(func(r *Replica) { has = len(r.at(row.told).incoming) > 0 && r.paths.count(beingRead) == 0 })
				return has
			})
			scan()
			holds(t, row.want, a, b)
			if slices.Contains(b.history()["f"], "") {
				t.Error("the debris has reached the peer")
			}
		})
	}
}

// TestUserBeforeTheFirstScan has a user at work after a loss of power, before the first scan is over: that is a change,
// as is what was done before the daemon started.
func TestUserBeforeTheFirstScan(t *testing.T) {
	t.Parallel()
	base := tree{"f": "agreed", "d/x": "x", "d/y": "y"}
	for _, row := range []struct {
		name string
		disk func(a *node) // before the start
		user func(a *node)
		seen func(r *Replica) bool
		scan string // by which the scan comes long before its end
		want tree
	}{
		{
			name: "edits a file", disk: func(*node) {}, user: func(a *node) { a.write("f", "edited") },
			seen: func(r *Replica) bool { return r.at("f").change != nil }, scan: "f",
			want: tree{"f": "edited", "d/x": "x", "d/y": "y"},
		},
		{
			name: "changes a directory", disk: func(a *node) { a.remove("d/x") }, user: func(a *node) { a.chmod("d", 0o700) },
			seen: func(r *Replica) bool { return r.catalog.CurrentDisk("d").Mode == 0o700 }, scan: "d/x",
			want: tree{"f": "agreed", "d/y": "y"},
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", base), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, base, a, b)
			w.cut()
			a.kill()
			row.disk(a)
			a.o.BootID = "boot-2"
			scan := a.lateScan()
			a.start()
			var ready <-chan struct{}
			a.inLoop(func(r *Replica) { ready = r.watcher.Ready() })
			<-ready
			row.user(a)
			until(t, "what the user did is seen", func() (seen bool) {
				a.inLoop(func(r *Replica) { seen = row.seen(r) })
				return seen
			})
			a.inLoop(func(r *Replica) { r.scanPath(row.scan, true) })
			a.hasRead()
			scan()
			settled(t, a)
			w.restore()
			holds(t, row.want, a, b)
		})
	}
}

// TestNewFileBeforeTheFirstScan has a new file go to the peer while the first scan is still to come. The node does not
// say that it is in sync until that is over.
func TestNewFileBeforeTheFirstScan(t *testing.T) {
	t.Parallel()
	a, b, scan := restartedWithoutScan(t, tree{"d/x": "x"}, func(a *node) { a.write("d/x", "while away") })
	a.write("d/new", "new")
	until(t, "the new file is at the peer", func() bool { return b.has("d/new", "new") })
	a.inLoop(func(r *Replica) {
		if !r.busy(changing) {
			t.Error("no work is left before the first scan")
		}
	})
	scan()
	holds(t, tree{"d/x": "while away", "d/new": "new"}, a, b)
}

// TestEditBeforeTheFirstScan has an edit go to the peer while the first scan is still to come. What the scan finds
// waits for its end: it may be part of a burst.
func TestEditBeforeTheFirstScan(t *testing.T) {
	t.Parallel()
	a, b, scan := restartedWithoutScan(t, tree{"d/x": "x", "d/y": "y"}, func(a *node) { a.write("d/x", "while away") })
	a.write("d/y", "edited")
	until(t, "the edit is at the peer", func() bool { return b.has("d/y", "edited") })
	a.inLoop(func(r *Replica) { r.scanPath("d/x", true) })
	until(t, "what the scan has found waits", func() (waits bool) {
		a.inLoop(func(r *Replica) {
			if c := r.at("d/x").change; c != nil {
				verdict, _ := r.judgeBurst([]*change{c}, time.Now().Add(time.Hour))
				waits = verdict == reconcile.Wait && !c.judged
			}
		})
		return waits
	})
	scan()
	holds(t, tree{"d/x": "while away", "d/y": "edited"}, a, b)
}

// restartedWithoutScan syncs two nodes, and restarts the first after away has run. That one watches its folder, and
// scans it when scan is called.
func restartedWithoutScan(t *testing.T, base tree, away func(a *node)) (a, b *node, scan func()) {
	a, b = startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	w.cut()
	a.stopNode()
	away(a)
	scan = a.lateScan()
	a.start()
	w.restore()
	var ready <-chan struct{}
	a.inLoop(func(r *Replica) { ready = r.watcher.Ready() })
	<-ready
	return a, b, scan
}

// has tells whether a file of the node has a content.
func (n *node) has(path, content string) bool {
	got, err := os.ReadFile(n.path(path))
	return err == nil && string(got) == content
}

// hasRead waits until a node reads no file.
func (n *node) hasRead() {
	n.t.Helper()
	until(n.t, n.name+" has read what was found", func() (read bool) {
		n.inLoop(func(r *Replica) { read = r.paths.count(beingRead) == 0 })
		return read
	})
}
