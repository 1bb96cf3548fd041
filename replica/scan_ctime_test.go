package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/replica/internal/evidence"
	"resonate/watcher"
)

// filesRead returns how many files a node has read since it was started.
func (n *node) filesRead() (files int) {
	n.t.Helper()
	n.inLoop(func(r *Replica) { files = r.filesRead })
	return files
}

// comparedAll has a node compare its whole folder, and waits until all that this has led to is done.
func (n *node) comparedAll() {
	n.t.Helper()
	settled(n.t, n)
	n.inLoop(func(r *Replica) { r.startScan("", false) })
	until(n.t, n.name+" has compared its folder", func() (done bool) {
		n.inLoop(func(r *Replica) { done = r.scans == 0 && len(r.rescan) == 0 && r.paths.count(beingRead) == 0 })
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
	case "anew":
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

// TestDateIsPutBackWhileRead has the event of a write come, and that of a date that is put back while the file is being
// read: it has changed all the same.
func TestDateIsPutBackWhileRead(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", tree{"f": "old"})
	if err := os.Chtimes(n.path("f"), oldDate, oldDate); err != nil {
		t.Fatal(err)
	}
	n.start()
	settled(t, n)
	told := func(r *Replica, c watcher.Change) {
		defer r.evidence.Use(func(string) watcher.Change { return c })()
		r.scanPath("f", false)
	}
	n.inLoop(func(r *Replica) {
		writeFile(t, n.path("f"), "new")
		told(r, watcher.Content)
		if err := os.Chtimes(n.path("f"), oldDate, oldDate); err != nil {
			t.Fatal(err)
		}
		told(r, watcher.Attributes)
		if h := r.at("f").hashing; h == nil || !h.again {
			t.Error("the file is taken for what it was before")
		}
	})
}

// TestSameSizeAndDate changes files so that neither their size nor their date tells: while the daemon runs, while it
// does not, and after a version of it that has recorded no ctime.
func TestSameSizeAndDate(t *testing.T) {
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	connect(a, b)
	ways := []string{"in place", "anew", "renamed"}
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
	connect(a, b)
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
	connect(a, b)
	holds(t, want, a, b)
}

// TestOnlyTouched does to files what changes their inodes and not their content: none is read again for it, neither
// while the daemon runs nor after the next start.
func TestOnlyTouched(t *testing.T) {
	files := tree{}
	for i := range 50 {
		files[fmt.Sprintf("d/%d", i)] = fmt.Sprint("content ", i)
	}
	a, b := startNode(t, "a", files), startNode(t, "b", nil)
	connect(a, b)
	holds(t, files, a, b)
	for _, n := range []*node{a, b} { // one has found them, one was sent them
		n.comparedAll()
		before := n.filesRead()
		backup := t.TempDir()
		for p := range files {
			info, err := os.Stat(n.path(p))
			if err == nil {
				err = os.Chtimes(n.path(p), time.Now(), info.ModTime())
			}
			if err == nil {
				err = os.Link(n.path(p), filepath.Join(backup, filepath.Base(p)))
			}
			if err == nil {
				err = os.Chmod(n.path(p), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		n.comparedAll()
		sameFolders(t, a, b)
		n.comparedAll()
		if now := n.filesRead(); now != before {
			t.Errorf("%s has read %d files again of which only attributes have changed", n.name, now-before)
		}
	}
	for _, n := range []*node{a, b} {
		n.comparedAll()
		if err := n.end(); err != nil {
			t.Fatal(err)
		}
		n.start()
		settled(t, n)
		if now := n.filesRead(); now != 0 {
			t.Errorf("%s has read %d files again at its next start", n.name, now)
		}
	}
}

// TestOwnWritesAreNotRead has files of a peer come in in each way: what is known of them is what was left on disk, so
// that nothing is read for it.
func TestOwnWritesAreNotRead(t *testing.T) {
	needsLinux(t, "events that tell a rename into the folder from a write")
	a, b := startNode(t, "a", tree{"one": "1", "dir/two": "2", "dir/sub/three": "3", "link": "-> one"}), startNode(t, "b", nil)
	connect(a, b)
	arrived := func() {
		settled(t, a)
		sameFolders(t, a, b)
		settled(t, b) // a file that changes before its directory is watched is read
	}
	arrived()
	a.write("one", "another one")
	a.write("four", "4")
	if err := os.Link(a.path("four"), a.path("dir/four")); err != nil {
		t.Fatal(err)
	}
	arrived()
	if err := os.Chmod(a.path("dir/two"), 0o640); err != nil {
		t.Fatal(err)
	}
	a.rename("dir/sub/three", "three")
	a.remove("link")
	arrived()
	b.comparedAll()
	if n := b.filesRead(); n != 0 {
		t.Errorf("%d files were read that were put in place here", n)
	}
	if err := b.end(); err != nil {
		t.Fatal(err)
	}
	b.start()
	settled(t, b)
	if n := b.filesRead(); n != 0 {
		t.Errorf("%d files that were put in place here were read at the next start", n)
	}
}

// TestNewFileIsNoMove removes a file and writes another of the same size and date under another name: file systems give
// it the inode of the first.
func TestNewFileIsNoMove(t *testing.T) {
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	connect(a, b)
	long := strings.Repeat("long ", readBytes/4)
	for i, content := range []string{"one", "two", long + "one", long + "two"} {
		old, now := fmt.Sprint(i-1), fmt.Sprint(i)
		if i > 0 {
			a.remove(old)
		}
		a.dated("anew", now, content)
		holds(t, tree{now: content}, a, b)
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

// TestMoveIsNotRead renames a long file: that is told as what it is, and the file is not read for it, then or later.
func TestMoveIsNotRead(t *testing.T) {
	a, b := startNode(t, "a", tree{"f": strings.Repeat("long ", readBytes/4)}), startNode(t, "b", nil)
	connect(a, b)
	want := sameFolders(t, a, b)
	if born, err := a.replica().root.Born("f"); err != nil || born == 0 {
		t.Logf("this file system does not know when an inode was made (%v): the file is read again when its move was told", err)
		return
	}
	for _, n := range []*node{a, b} {
		before := n.filesRead()
		n.rename("f", "g")
		holds(t, tree{"g": want["f"]}, a, b)
		n.rename("g", "f")
		holds(t, want, a, b)
		n.comparedAll()
		other := 2 - strings.Count(n.log.String(), "published a move") // on a slow machine the new name may be seen when the old one was told to be gone
		if now := n.filesRead(); now > before+other {
			t.Errorf("%s has read %d files for two renames", n.name, now-before)
		}
	}
	for _, n := range []*node{a, b} {
		n.comparedAll()
		if err := n.end(); err != nil {
			t.Fatal(err)
		}
		n.start()
		settled(t, n)
		if now := n.filesRead(); now != 0 {
			t.Errorf("%s has read %d files at the start after the renames", n.name, now)
		}
	}
}

// TestWrittenByAFleetingName writes to files by other names of theirs, which are gone before anybody looks, and puts
// the dates back.
func TestWrittenByAFleetingName(t *testing.T) {
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	connect(a, b)
	for i := range 20 {
		a.dated("anew", fmt.Sprint(i), "first content")
	}
	sameFolders(t, a, b)
	want := tree{}
	for i := range 20 {
		p := fmt.Sprint(i)
		want[p] = fmt.Sprintf("content %5d", i)
		if err := os.Link(a.path(p), a.path("other")); err != nil {
			t.Fatal(err)
		}
		a.dated("in place", "other", want[p])
		a.remove("other")
		if err := os.Chtimes(a.path(p), oldDate, oldDate); err != nil {
			t.Fatal(err)
		}
	}
	holds(t, want, a, b)
}

// TestFleetingNameOfAnother has a name written to, and removed, that was known as that of another file before: whose it
// was then, nobody knows.
func TestFleetingNameOfAnother(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"f": "1", "other": "2"})
	holds(t, tree{"f": "1", "other": "2"}, a)
	a.comparedAll()
	gone := watcher.Batch{Paths: []string{"other"}, Changes: map[string]watcher.Change{"other": watcher.Shared}}
	var unknown bool
	a.inLoop(func(r *Replica) {
		r.evidence = evidence.Tracker{}
		if err := os.Remove(a.path("other")); err != nil {
			t.Error(err)
		}
		r.observe(gone)
		unknown = !r.evidence.Covers(0)
	})
	if !unknown {
		t.Error("events are believed for files that may have been written to by that name")
	}
}
