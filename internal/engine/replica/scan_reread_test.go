package replica

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/engine/safety/reread"
	"resonate/internal/folder/index"
	"resonate/pkg/fs/safefs"
)

// overwriteUnseen gives a file of a stopped node other bytes, as fdatasync and a loss of power do: its record matches
// its times.
func (n *node) overwriteUnseen(path, content string) {
	n.t.Helper()
	x, err := index.Open(filepath.Join(n.replica().State(), "index.db"))
	if err != nil {
		n.t.Fatal(err)
	}
	defer x.Close()
	var rec index.Record
	err = x.Load(func(p string, r index.Record) error {
		if p == path {
			rec = r
		}
		return nil
	})
	if err != nil {
		n.t.Fatal(err)
	}
	rec.Entry = n.replica().tree.Get(path)
	n.write(path, content)
	if err := os.Chtimes(n.path(path), time.Time{}, time.Unix(0, rec.Disk.MTime)); err != nil {
		n.t.Fatal(err)
	}
	root, err := safefs.Open(n.dir)
	if err != nil {
		n.t.Fatal(err)
	}
	defer root.Close()
	info, err := root.Lstat(path)
	if err != nil {
		n.t.Fatal(err)
	}
	rec.Disk.CTime = info.CTime
	rec.Disk.Checked, rec.Disk.ReadAt = time.Now().UnixNano(), time.Now().UnixNano()
	if err := x.Commit([]index.Change{{Path: path, Record: &rec, KeepBlocks: true}}, nil); err != nil {
		n.t.Fatal(err)
	}
}

// stallReread stops the background reader of a node when it has opened so many files, until the node ends.
func (n *node) stallReread(after int64) {
	var opened atomic.Int64
	n.on("reread.open", func() error {
		if opened.Add(1) > after {
			<-n.replica().ctx.Done()
		}
		return nil
	})
}

// afterPowerLoss returns two nodes that have synced base. a is killed, and will see another boot ID.
func afterPowerLoss(t *testing.T, base tree) (a, b *node, w *wire) {
	a, b = newNode(t, "a", base), startNode(t, "b", nil)
	for i, path := range slices.Sorted(maps.Keys(base)) { // the last name is the oldest file
		if err := os.Chtimes(a.path(path), time.Time{}, time.Now().Add(-time.Duration(i+1)*time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	a.start()
	w = connect(a, b)
	holds(t, base, a, b)
	w.cut()
	settled(t, a)
	a.kill()
	a.o.BootID = "boot-2"
	return a, b, w
}

func (n *node) waitFor(path string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(n.t.Context(), limit)
	defer cancel()
	return n.replica().Wait(ctx, path)
}

func TestRereadFindsNewBytesWithOldTimes(t *testing.T) {
	t.Parallel()
	a, b, w := afterPowerLoss(t, tree{"db": "old content", "other": "other"})
	a.overwriteUnseen("db", "NEW content")
	a.start()
	w.restore()
	until(t, "connected", func() bool { return len(a.status().Peers) == 1 })
	if err := a.waitFor("", maxWait); err != nil {
		t.Fatal(err)
	}
	if got := b.tree()["db"]; got != "NEW content" {
		t.Errorf("after wait the peer has %q, want the new content", got)
	}
}

// While the background reader is at work the node is not in sync, and a wait for one path reads that path alone.
func TestWaitDuringRereadReadsOnlyItsPath(t *testing.T) {
	t.Parallel()
	a, b, w := afterPowerLoss(t, tree{"d/db": "old content", "x": "x", "y": "y"})
	a.overwriteUnseen("d/db", "NEW content")
	a.stallReread(0)
	a.start()
	w.restore()
	sameFolders(t, a)
	until(t, "connected", func() bool { return len(a.status().Peers) == 1 })
	if err := a.waitFor("d", maxWait); err != nil {
		t.Fatal(err)
	}
	if got := b.tree()["d/db"]; got != "NEW content" {
		t.Errorf("after wait the peer has %q, want the new content", got)
	}
	sameFolders(t, a, b)
	s := a.status()
	if p := s.Progress; s.State != "syncing" || p == nil || p.What != "reread" || p.Files != 1 || p.FilesTotal != 3 {
		t.Errorf("got state %q and progress %+v, want syncing, and 1 of 3 files read again", s.State, p)
	}
	eventually(t, "wait names the reason", func() string {
		err := a.waitFor("", 50*time.Millisecond)
		if err == nil {
			t.Fatal("wait returned while files were left")
		}
		if !strings.Contains(err.Error(), "2 are left") {
			return err.Error()
		}
		return ""
	})
}

// A peer's change does not replace bytes that the background reader has not got to.
func TestPeersChangeWaitsForTheFilesReread(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(b *node){
		"edit":               func(b *node) { b.write("d/db", "the peer's") },
		"deletion":           func(b *node) { b.remove("d/db") },
		"recursive deletion": func(b *node) { b.takeOut("d") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, w := afterPowerLoss(t, tree{"d/db": "old content", "d/x": "x"})
			a.overwriteUnseen("d/db", "NEW content")
			a.stallReread(0)
			a.start()
			w.restore()
			until(t, "a is in step", func() bool { s := a.status(); return len(s.Peers) == 1 && s.Peers[0].InSync && s.State == "syncing" })
			change(b)
			eventually(t, "the peer has a's bytes", func() string {
				for _, content := range b.tree() {
					if content == "NEW content" {
						return ""
					}
				}
				return fmt.Sprint(b.tree())
			})
		})
	}
}

func TestRereadContinuesAfterARestart(t *testing.T) {
	t.Parallel()
	base := tree{"z": "old content"}
	for i := range 100 {
		base[fmt.Sprintf("f%03d", i)] = "content"
	}
	a, b, w := afterPowerLoss(t, base)
	a.overwriteUnseen("z", "NEW content")
	a.stallReread(70)
	a.start()
	until(t, "a batch is read", func() bool { p := a.status().Progress; return p != nil && p.What == "reread" && p.Files > 0 })
	left := len(base) - a.status().Progress.Files
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	var opened atomic.Int64
	a.on("reread.open", func() error { opened.Add(1); return nil })
	a.start()
	w.restore()
	base["z"] = "NEW content"
	holds(t, base, a, b)
	if got := int(opened.Load()); got != left {
		t.Errorf("after the restart %d files were read, want the %d that were left", got, left)
	}
	until(t, "in sync", func() bool { return a.status().State == "in sync" })
	w.cut()
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	a.tune = func(r *Replica) {
		if n := r.reread.Len(reread.Boot); n > 0 {
			t.Errorf("%d files are read again at the next start", n)
		}
	}
	a.start()
}

// Files of zeros that the reread finds are crash remnants, like those that the first scan finds.
func TestRereadFindsCrashRemnants(t *testing.T) {
	t.Parallel()
	base := tree{"f": "content", "g": "g"}
	a, b, w := afterPowerLoss(t, base)
	a.overwriteUnseen("f", strings.Repeat("\x00", len(base["f"])))
	release := make(chan struct{})
	a.on("reread.open", func() error {
		select {
		case <-release:
		case <-a.replica().ctx.Done():
		}
		return nil
	})
	a.start()
	w.restore()
	settled(t, a)
	b.write("h", "h")
	until(t, "the peer has had the same tree", func() (equal bool) {
		a.inLoop(func(r *Replica) {
			equal = r.tree.Get("h") != nil && r.catalog.Seen().Covers(r.tree.Get("h").Version.Vector)
		})
		return equal
	})
	close(release)
	base["h"] = "h"
	holds(t, base, a, b)
}
