package replica

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"resonate/control"
	"resonate/index"
	"resonate/reconcile"
	"resonate/replica/internal/evidence"
)

func (n *node) isSuspect(p string) bool {
	for _, h := range n.status().Held {
		if h.Path == p && h.Kind == "suspect" {
			return true
		}
	}
	return false
}

// crashed returns two nodes that have synced files. The machine of the first is down, and its next start is another
// boot.
func crashed(t *testing.T, files tree) (a, b *node, w *wire) {
	a, b = startNode(t, "a", files), startNode(t, "b", nil)
	w = connect(a, b)
	holds(t, files, a, b)
	w.cut()
	a.kill()
	a.o.BootID = "boot-2"
	return a, b, w
}

// spoil gives a file other bytes, and keeps its mtime.
func (n *node) spoil(p, content string) {
	at := lstat(n.t, n.path(p)).ModTime()
	n.write(p, content)
	n.age(p, at)
}

// withCopies returns a tree in which the name of each conflict copy is that of its file with ".conflict".
func withCopies(files tree) tree {
	out := make(tree)
	for p, content := range files {
		if c, ok := reconcile.ParseCopy(p); ok {
			p = c.Path + ".conflict"
		}
		out[p] = content
	}
	return out
}

func (n *node) recovered(p, cause string) bool {
	return slices.ContainsFunc(n.status().Recovered, func(r control.Problem) bool {
		return r.Path == p && strings.Contains(r.Cause, cause)
	})
}

// TestUncleanBoot changes the folder of a node whose machine has crashed, and starts it again, alone at first.
func TestUncleanBoot(t *testing.T) {
	t.Parallel()
	base := tree{"f": "agreed", "g": "stays"}
	for _, row := range []struct {
		name   string
		disk   func(a *node)
		peer   func(b *node) // what happens at the peer meanwhile
		want   tree
		debris string // the path that the status reports
	}{
		{name: "edit", disk: func(a *node) { a.write("f", "edited") }, want: tree{"f": "edited", "g": "stays"}},
		{name: "deletion", disk: func(a *node) { a.remove("f") }, want: tree{"g": "stays"}},
		{
			name: "rename", disk: func(a *node) { a.rename("f", "h") },
			want: tree{"h": "agreed", "g": "stays"},
		},
		{name: "file emptied later", disk: func(a *node) { a.write("f", "") }, want: tree{"f": "", "g": "stays"}},
		{name: "new empty file", disk: func(a *node) { a.write("h", "") }, want: tree{"f": "agreed", "g": "stays", "h": ""}},
		{
			name: "file made a directory", disk: func(a *node) { a.remove("f"); a.write("f/in", "in") },
			want: tree{"f/in": "in", "g": "stays"},
		},
		{
			name: "edit, deleted at the peer", disk: func(a *node) { a.write("f", "edited") },
			peer: func(b *node) { b.remove("f") }, want: tree{"f": "edited", "g": "stays"},
		},
		{
			name: "deletion, edited at the peer", disk: func(a *node) { a.remove("f") },
			peer: func(b *node) { b.write("f", "newer") }, want: tree{"f": "newer", "g": "stays"},
		},
		{
			name: "older file", disk: func(a *node) { a.write("f", "older"); a.age("f", time.Now().Add(-time.Hour)) },
			want: tree{"f": "older", "f.conflict": "agreed", "g": "stays"},
		},
		{name: "empty debris", disk: func(a *node) { a.spoil("f", "") }, want: base, debris: "f"},
		{name: "zeroed debris", disk: func(a *node) { a.spoil("f", "\x00\x00\x00") }, want: base, debris: "f"},
		{
			name: "debris, edited at the peer", disk: func(a *node) { a.spoil("f", "") },
			peer: func(b *node) { b.write("f", "newer") }, want: tree{"f": "newer", "g": "stays"}, debris: "f",
		},
		{
			name: "debris of a file that only the peer knows", disk: func(a *node) { a.write("h", "") },
			peer: func(b *node) { b.write("h", "real") }, want: tree{"f": "agreed", "g": "stays", "h": "real"}, debris: "h",
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b, w := crashed(t, base)
			until(t, "the disk's clock has ticked", func() bool {
				return time.Since(lstat(t, a.path("f")).ModTime()) > evidence.Racy
			})
			row.disk(a)
			if row.peer != nil {
				row.peer(b)
				settled(t, b)
			}
			a.start()
			settled(t, a)
			w.restore()
			if d := withCopies(sameFolders(t, a, b)).diff(row.want); d != "" {
				t.Error(d)
			}
			if got := a.status().Recovered; row.debris != "" && !a.recovered(row.debris, "empty") || row.debris == "" && got != nil {
				t.Errorf("recovered: got %+v, want debris at %q", got, row.debris)
			}
		})
	}
}

// TestDebrisOverRestarts kills and stops a node while debris waits for a peer.
func TestDebrisOverRestarts(t *testing.T) {
	t.Parallel()
	base := tree{"f": "agreed", "g": "g"}
	a, b, w := crashed(t, base)
	a.spoil("f", "")
	a.start()
	until(t, "f is held", func() bool { return a.isSuspect("f") })
	settled(t, a)
	a.kill()
	a.start()
	until(t, "f is held after a kill", func() bool { return a.isSuspect("f") })
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	a.start()
	until(t, "f is held after a clean exit", func() bool { return a.isSuspect("f") })
	w.restore()
	holds(t, base, a, b)
}

// TestDebrisAtBothNodes has no node keep the content. They go on with the empty file, and say so.
func TestDebrisAtBothNodes(t *testing.T) {
	t.Parallel()
	a, b, w := crashed(t, tree{"f": "agreed", "g": "g"})
	settled(t, b)
	b.kill()
	b.o.BootID = "boot-2"
	a.spoil("f", "")
	b.spoil("f", "")
	a.start()
	b.start()
	w.restore()
	until(t, "a status reports the loss", func() bool { return a.recovered("f", "is lost") || b.recovered("f", "is lost") })
	until(t, "nothing is held", func() bool { return len(a.status().Held)+len(b.status().Held) == 0 })
	holds(t, tree{"f": "", "g": "g"}, a, b)
}

// TestGroupThatFailsAtTheEnd has the last group but one fail when the node is ending already.
func TestGroupThatFailsAtTheEnd(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "f"}), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, tree{"f": "f"}, a, b)
	r := a.replica()
	ending := make(chan struct{})
	var once sync.Once
	a.on("commit.index", func() (err error) {
		once.Do(func() {
			close(ending)
			<-r.ctx.Done()
			err = syscall.ENOSPC
		})
		return err
	})
	b.write("f", "b's")
	<-ending
	until(t, "b's version at a", func() bool { return a.tree()["f"] == "b's" })
	was := a.entry("f").Version
	w.cut()
	a.end()
	a.start()
	settled(t, a)
	if e := a.entry("f"); !e.Live() || e.Version.Author != was.Author || e.Version.Stamp != was.Stamp {
		t.Errorf("after the end f has version %v, want %v", e.Version, was)
	}
}

// TestEndWhileCallsComeIn ends a node while goroutines of its own hand things to its loop: none of them holds up the
// end, after which what was not written down would be taken for somebody's changes.
func TestEndWhileCallsComeIn(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"f": "x"})
	n.inLoop(func(r *Replica) {
		for range 8 {
			r.loop.Go(func() {
				for r.loop.Do(context.Background(), func() {}) == nil {
				}
			})
		}
	})
	if err := n.end(); err != nil {
		t.Error(err)
	}
	if log := n.log.String(); strings.Contains(log, "the remaining state will be saved at the next start") {
		t.Errorf("it did not end in time:\n%s", log)
	}
}

// TestEndDoesNotWaitForASlowDisk ends a node whose last commit hangs. The folder stays taken until that is over.
func TestEndDoesNotWaitForASlowDisk(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", tree{"f": "x"})
	n.o.EndTime = 0
	n.start()
	settled(t, n)
	goOn := make(chan struct{})
	n.on("commit.index", func() error { <-goOn; return nil })
	if err := n.end(); err != nil {
		t.Error(err)
	}
	n.o.EndTime = patience
	if err := n.tryStart(); err == nil || !strings.Contains(err.Error(), "in use by another resonate") {
		t.Errorf("a start while the disk hangs: got %v, want that the folder is in use", err)
	}
	close(goOn)
	n.start()
	holds(t, tree{"f": "x"}, n)
}

// TestEditOfDebris has a user write to debris before a peer is back. The user has not seen the synced version, so both
// stay in the folder.
func TestEditOfDebris(t *testing.T) {
	t.Parallel()
	a, b, w := crashed(t, tree{"f": "agreed", "g": "g"})
	a.spoil("f", "")
	a.start()
	until(t, "f is held", func() bool { return a.isSuspect("f") })
	settled(t, a)
	a.write("f", "written since")
	settled(t, a)
	w.restore()
	if d := withCopies(sameFolders(t, a, b)).diff(tree{"f": "written since", "f.conflict": "agreed", "g": "g"}); d != "" {
		t.Error(d)
	}
}

// TestSuspectsOfEarlierReleases opens an index as deaa920 and 291c22e leave it when they are killed after a crash. They
// mark all that differs as suspect, and a record loses its inode if the file is known to be damaged or newly put.
func TestSuspectsOfEarlierReleases(t *testing.T) {
	t.Parallel()
	files := tree{"edited": "old", "deleted": "old", "empty": "old", "torn": "old", "same": "old"}
	a, b, w := crashed(t, files)
	a.write("edited", "a day's work")
	a.remove("deleted")
	a.write("new", "new")
	a.spoil("empty", "")
	a.spoil("torn", "olx")
	x, err := index.Open(filepath.Join(a.replica().State(), "index.db"))
	if err != nil {
		t.Fatal(err)
	}
	changes := []index.Change{{Path: "new", Record: &index.Record{Suspect: true}}}
	err = x.Load(func(path string, rec index.Record) error {
		rec.Entry, rec.Suspect, rec.Disk.Checked = new(*rec.Entry), true, time.Now().UnixNano()
		if path == "torn" {
			rec.Disk.Inode = 0
		}
		changes = append(changes, index.Change{Path: path, Record: &rec, KeepBlocks: true})
		return nil
	})
	m := x.Meta()
	old := &index.Meta{Node: m.Node, Boot: a.o.BootID, Reserved: m.Reserved, Seen: m.Seen, Horizon: m.Horizon, Members: m.Members}
	if err := errors.Join(err, x.Commit(changes, old), x.Close()); err != nil {
		t.Fatal(err)
	}
	a.start()
	w.restore()
	holds(t, tree{"edited": "a day's work", "new": "new", "empty": "old", "torn": "old", "same": "old"}, a, b)
	if held := a.status().Held; len(held) > 0 {
		t.Errorf("held: got %+v, want nothing", held)
	}
}
