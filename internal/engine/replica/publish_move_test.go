package replica

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/renames"
	"resonate/internal/folder/index"
	"resonate/internal/test/fakepeer"
	"resonate/internal/test/level"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// rename renames behind the back of the replica.
func (n *node) rename(from, to string) {
	n.t.Helper()
	if err := userRename(n.path(from), n.path(to)); err != nil {
		n.t.Fatal(err)
	}
}

// tryRename renames, unless the other side has been there before.
func (n *node) tryRename(from, to string) {
	n.t.Helper()
	if err := os.Rename(n.path(from), n.path(to)); err != nil {
		n.t.Log(err)
	}
}

// some returns a tree of directories and files below dir.
func some(dir string) tree {
	tr := tree{}
	for i := range 40 {
		tr[fmt.Sprintf("%s/s%d/f%d", dir, i%4, i)] = fmt.Sprint("content ", i)
	}
	tr[dir+"/link"] = "-> s0/f0"
	tr[dir+"/empty/"] = ""
	return tr.storable()
}

// TestMoveStaysWholeWhileALockAwaitsVersions has a lock granted for something else, and what peers know still to come:
// a change waits for that, and a move is let out as one anyway.
func TestMoveStaysWholeWhileALockAwaitsVersions(t *testing.T) {
	t.Parallel()
	tr := some("d")
	a, b := startNode(t, "a", tr), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tr, a, b)
	_, open, pass := fakepeer.OpenBarrier(t)
	whole := &locking.Grant{Scopes: []locking.Scope{{Kind: locking.Tree}}}
	a.inLoop(func(r *Replica) { r.publishLocks.AddGranted(whole, open) })
	a.write("new", "new")
	a.rename("d", "e")
	until(t, "the move is published", func() bool { return strings.Contains(a.log.String(), `msg="published a move" from=d to=e`) })
	until(t, "the change is found", func() (found bool) {
		a.inLoop(func(r *Replica) { found = r.at("new").change != nil })
		return found
	})
	if a.entry("new") != nil {
		t.Error("the change does not wait for the newest version")
	}
	a.inLoop(func(r *Replica) { pass() })
	want := some("e")
	want["new"] = "new"
	holds(t, want, a, b)
}

// TestMoveSurvivesAKill ends a node right after it has renamed what a peer moved or deleted, before it was written
// down.
func TestMoveSurvivesAKill(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, row := range []struct {
		name string
		do   func(n *node)
		at   safefs.Label
	}{
		{"move", func(n *node) { n.rename("d", "e") }, "apply.rename"},
		{"removal", func(n *node) { n.remove("d") }, "apply.removeall"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			tr := some("d")
			for i := range 60 {
				tr[fmt.Sprint("rest/", i)] = "rest"
			}
			a, b := startNode(t, "a", tr), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, tr, a, b)
			var armed atomic.Bool
			b.on(row.at, func() error { armed.Store(true); return nil })
			b.on("commit.sync", func() error {
				if armed.Load() {
					return errors.New("this run writes nothing down any more")
				}
				return nil
			})
			row.do(a)
			until(t, "renamed at b", func() bool { _, err := os.Lstat(b.path("d")); return armed.Load() && err != nil })
			w.cut()
			b.kill()
			b.on(row.at, nil)
			b.on("commit.sync", nil)
			b.start()
			until(t, "b has scanned", func() bool { var ok bool; b.inLoop(func(r *Replica) { ok = r.catalog.Scanned() }); return ok })
			if e := b.entry("d/s1/f1"); e != nil && (e.Live() || e.Version.Author != a.replica().self) {
				t.Errorf("d/s1/f1 at b after the kill: got %+v, want the tombstone made by a, or nothing once all had seen that", e)
			}
			w.restore()
			sameFolders(t, a, b)
		})
	}
}

// TestNewDirectoryWithAReusedInodeIsNoMove has a new, empty directory bear the inode of one that was removed with what
// was in it.
func TestNewDirectoryWithAReusedInodeIsNoMove(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"d/f": "f"})
	until(t, "d/f is known", func() bool { return n.entry("d/f") != nil })
	n.inLoop(func(r *Replica) {
		err := errors.Join(os.RemoveAll(n.path("d")), os.Mkdir(n.path("e"), 0o755))
		info, statErr := r.root.Lstat("e")
		if err = errors.Join(err, statErr); err != nil {
			t.Fatal(err)
		}
		r.catalog.Record("d").Inode = info.Inode
		r.scanner.scanPath("d", changecheck.ByEvent)
		r.scanner.scanPath("e", changecheck.ByEvent)
		r.publisher.matchRenames()
		if r.renames.AnyMove() {
			t.Error("d, which was removed, passes for moved to e")
		}
	})
}

// A directory that has briefly taken the place of a file cannot be the target of a move. No lock would change that.
func TestMoveBelowAFileAsksForNoLock(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", tree{"moved": "content"})
	until(t, "the first scan", func() bool { return n.entry("moved").Live() })
	n.inLoop(func(r *Replica) {
		if err := errors.Join(os.Mkdir(n.path("brief"), 0o755), os.Rename(n.path("moved"), n.path("brief/moved"))); err != nil {
			t.Error(err)
		}
		r.setDisk("brief", index.Disk{Kind: merkle.File}, nil)
		r.scanner.scanPath("moved", changecheck.ByEvent)
		m := &renames.Pair{From: "moved", To: "brief/moved", Inode: r.catalog.CurrentDisk("moved").Inode, Kind: merkle.File}
		if got := r.publisher.tryMove(m, r.checkMarker, time.Now()); got != moveInParts {
			t.Errorf("the outcome is %d, want moveInParts", got)
		}
	})
}
