package replica

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"resonate/internal/folder/index"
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

// overwriteKeepingMTime gives a file other bytes, and keeps its mtime.
func (n *node) overwriteKeepingMTime(p, content string) {
	at := lstat(n.t, n.path(p)).ModTime()
	n.write(p, content)
	n.age(p, at)
}

// The last commit but one fails when the node is already stopping.
func TestCommitThatFailsDuringShutdownLosesNoVersion(t *testing.T) {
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

// A delayed shutdown would skip the last commit, and the unsaved state would then look like local changes.
func TestCallsToTheLoopDoNotDelayShutdown(t *testing.T) {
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

// The last commit hangs. The folder stays locked until it has ended.
func TestShutdownDoesNotWaitForASlowDisk(t *testing.T) {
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
	n.o.EndTime = maxWait
	if err := n.tryStart(); err == nil || !strings.Contains(err.Error(), "in use by another resonate") {
		t.Errorf("a start while the disk hangs: got %v, want that the folder is in use", err)
	}
	close(goOn)
	n.start()
	holds(t, tree{"f": "x"}, n)
}

// TestSuspectsOfEarlierReleases opens an index as 0.2 and 0.1 leave it when they are killed after a crash. They
// mark all that differs as suspect, and a record loses its inode if the file is known to be damaged or newly put.
func TestSuspectsOfEarlierReleases(t *testing.T) {
	t.Parallel()
	files := tree{"edited": "old", "deleted": "old", "empty": "old", "torn": "old", "same": "old"}
	a, b, w := crashed(t, files)
	a.write("edited", "a day's work")
	a.remove("deleted")
	a.write("new", "new")
	a.overwriteKeepingMTime("empty", "")
	a.overwriteKeepingMTime("torn", "olx")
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
