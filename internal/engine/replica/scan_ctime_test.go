package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/watcher"
)

// comparedAll has a node compare its whole folder, and waits until all that this has led to is done.
func (n *node) comparedAll() {
	n.t.Helper()
	settled(n.t, n)
	n.inLoop(func(r *Replica) { r.scanner.startScan("", false) })
	until(n.t, n.name+" has compared its folder", func() (done bool) {
		n.inLoop(func(r *Replica) {
			done = r.scanner.scans == 0 && len(r.scanner.rescan) == 0 && r.paths.count(beingRead) == 0
		})
		return done
	})
	settled(n.t, n)
}

// oldDate is that of all files in an archive.
var oldDate = time.Unix(1_700_000_000, 0)

// dated writes a file, by one of the ways in which people and programs do it, and gives it its old date.
func (n *node) dated(way, p, content string) {
	n.t.Helper()
	file := n.path(p)
	var err error
	switch way {
	case "in place": // an existing one keeps its inode
		err = os.WriteFile(file, []byte(content), 0o644)
	case "recreated":
		if err = os.Remove(file); err == nil || os.IsNotExist(err) {
			err = os.WriteFile(file, []byte(content), 0o644)
		}
	case "renamed":
		temp := filepath.Join(n.t.TempDir(), "temp")
		if err = os.WriteFile(temp, []byte(content), 0o644); err == nil {
			err = os.Chtimes(temp, oldDate, oldDate)
		}
		if err == nil {
			err = os.Rename(temp, file)
		}
	}
	if err == nil {
		err = os.Chtimes(file, oldDate, oldDate)
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

func TestWriteIsFoundIfTheMTimeIsRestoredDuringTheRead(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", tree{"f": "old"})
	if err := os.Chtimes(n.path("f"), oldDate, oldDate); err != nil {
		t.Fatal(err)
	}
	n.start()
	settled(t, n)
	notify := func(r *Replica, c watcher.Change) {
		defer r.scanner.evidence.Use(func(string) watcher.Change { return c })()
		r.scanner.scanPath("f", changecheck.ByEvent)
	}
	n.inLoop(func(r *Replica) {
		writeFile(t, n.path("f"), "new")
		notify(r, watcher.Content)
		if err := os.Chtimes(n.path("f"), oldDate, oldDate); err != nil {
			t.Fatal(err)
		}
		notify(r, watcher.Attributes)
		if h := r.at("f").hashing; h == nil || !h.again {
			t.Error("the file is taken for what it was before")
		}
	})
}

// The file is edited while the daemon runs, while it is stopped, and after a release that recorded no ctime.
func TestEditWithTheSameSizeAndMTimeIsFound(t *testing.T) {
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	connect(a, b)
	ways := []string{"in place", "recreated", "renamed"}
	write := func(n *node, version int) tree {
		want := tree{}
		for _, way := range ways {
			for i := range 3 {
				p := fmt.Sprintf("%s %d", way, i)
				want[p] = fmt.Sprintf("%s: release 1.0.%d", p, version)
				n.dated(way, p, want[p])
			}
		}
		return want
	}
	holds(t, write(a, 0), a, b)
	holds(t, write(a, 1), a, b)
	holds(t, write(b, 2), a, b) // files that came from the other node

	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	want := write(a, 3)
	a.start()
	holds(t, want, a, b)

	a.inLoop(func(r *Replica) {
		for path, rec := range r.catalog.AllRecords() {
			rec.CTime = 0
			r.markChanged(path)
		}
	})
	settled(t, a)
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	want = write(a, 4)
	a.start()
	holds(t, want, a, b)
}

// A file is removed, and another of the same size and mtime gets its inode.
func TestNewFileWithAReusedInodeIsNoMove(t *testing.T) {
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	connect(a, b)
	long := strings.Repeat("long ", readBytes/4)
	for i, content := range []string{"one", "two", long + "one", long + "two"} {
		old, now := fmt.Sprint(i-1), fmt.Sprint(i)
		if i > 0 {
			a.remove(old)
		}
		a.dated("recreated", now, content)
		holds(t, tree{now: content}, a, b)
	}
	if !hasSymlinks {
		return
	}
	a.remove("3")
	if err := os.Symlink("1", a.path("link")); err != nil {
		t.Fatal(err)
	}
	holds(t, tree{"link": "-> 1"}, a, b)
	a.remove("link")
	if err := os.Symlink("2", a.path("other")); err != nil {
		t.Fatal(err)
	}
	holds(t, tree{"other": "-> 2"}, a, b)
}

// A recorded name is written to and removed before any stat. By then it may have been a hard link to any file.
func TestWriteThroughARemovedNameVoidsTheEvidence(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"f": "1", "other": "2"})
	holds(t, tree{"f": "1", "other": "2"}, a)
	a.comparedAll()
	gone := watcher.Batch{Paths: []string{"other"}, Changes: map[string]watcher.Change{"other": watcher.Shared}}
	var unknown bool
	a.inLoop(func(r *Replica) {
		r.scanner.evidence = changecheck.Tracker{}
		if err := os.Remove(a.path("other")); err != nil {
			t.Error(err)
		}
		r.scanner.observe(gone)
		unknown = !r.scanner.evidence.Covers(0)
	})
	if !unknown {
		t.Error("events are believed for files that may have been written to by that name")
	}
}
