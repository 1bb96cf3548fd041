package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/internal/test/fakepeer"
	"resonate/internal/test/safety"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
	"resonate/syncproto"
)

// newDirectory is a tree of small files in one new directory and below it.
func newDirectory(files int) tree {
	tr := tree{"d/link": "-> f0", "d/empty/": ""}.storable()
	for i := range files {
		tr[fmt.Sprintf("d/f%d", i)] = strings.Repeat(fmt.Sprint(i), i%50)
		tr[fmt.Sprintf("d/sub/deep/g%d", i)] = fmt.Sprint(i)
	}
	return tr
}

// moveIn puts a tree in a node's folder by one rename.
func (n *node) moveIn(tr tree) {
	n.t.Helper()
	outside := n.t.TempDir()
	tr.write(n.t, outside)
	if err := os.Rename(outside+"/d", n.path("d")); err != nil {
		n.t.Fatal(err)
	}
}

// counts counts how often a label is passed from now on.
func (n *node) counts(l safefs.Label) *atomic.Int64 {
	var count atomic.Int64
	n.on(l, func() error {
		count.Add(1)
		return nil
	})
	return &count
}

// wantNoEcho fails the test if a node published anything.
func (n *node) wantNoEcho() {
	n.t.Helper()
	settled(n.t, n)
	for line := range strings.Lines(n.log.String()) {
		if strings.Contains(line, "msg=published") {
			n.t.Errorf("%s published what it had received: %s", n.name, line)
		}
	}
}

// wantNothingTemporary fails the test if something is left in the directory for temporary files.
func (n *node) wantNothingTemporary() {
	n.t.Helper()
	eventually(n.t, "nothing is left over at "+n.name, func() string { // the node writes its own small files there too
		if left, err := os.ReadDir(n.path(folder.TmpDir)); err != nil || len(left) > 0 {
			return fmt.Sprintf("got %v, %v", left, err)
		}
		return ""
	})
}

// TestDirectoryAppearsWhole looks at the receiver's folder all the time: a new directory is never seen without all that
// is in it.
func TestDirectoryAppearsWhole(t *testing.T) {
	t.Parallel()
	tr, want := newDirectory(200), 203
	if !hasSymlinks {
		want--
	}
	for _, row := range []struct {
		name string
		play func(a, b *node) (all []*node)
	}{
		{"there before they meet", func(a, b *node) []*node {
			a.moveIn(tr)
			until(t, "a has scanned", func() bool { return a.entry("d/f199") != nil && a.entry("d/sub/deep/g199") != nil })
			connect(a, b)
			return []*node{a, b}
		}},
		{"new", func(a, b *node) []*node {
			connect(a, b)
			sameFolders(t, a, b)
			a.moveIn(tr)
			return []*node{a, b}
		}},
		{"relayed", func(a, b *node) []*node {
			c := startNode(t, "c", nil)
			connect(a, c)
			connect(c, b)
			sameFolders(t, a, b, c)
			a.moveIn(tr)
			return []*node{a, b, c}
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", nil), startNode(t, "b", nil)
			single := b.counts("apply.new")
			all := row.play(a, b)
			for entries := 0; entries == 0; time.Sleep(100 * time.Microsecond) {
				names, err := os.ReadDir(b.path("d"))
				if err != nil && !errors.Is(err, fs.ErrNotExist) && !errkind.Is(err, syscall.EBUSY) { // Windows, during the rename
					t.Fatal(err)
				}
				if entries = len(names); err == nil && entries != want {
					t.Errorf("d has %d entries when it is first seen, want %d", entries, want)
				}
			}
			deep, err := os.ReadDir(b.path("d/sub/deep"))
			if err != nil || len(deep) != 200 {
				t.Errorf("d/sub/deep has %d entries (%v) when d is first seen, want 200", len(deep), err)
			}
			holds(t, tr, all...)
			b.wantNoEcho()
			b.wantNothingTemporary()
			if n := single.Load(); n != 0 {
				t.Errorf("files put in place one by one: got %d, want 0", n)
			}
		})
	}
}

// TestStagedDirectoryDoesNotReplaceOneTheUserHasMade has a user make a directory of the same name before the peer's is
// put in place.
func TestStagedDirectoryDoesNotReplaceOneTheUserHasMade(t *testing.T) {
	t.Parallel()
	tr := newDirectory(20)
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	met := b.once("build.land", func() {
		b.write("d/f7", "mine")
		b.write("d/own", "own")
	})
	connect(a, b)
	a.moveIn(tr)
	until(t, "both have made it", met)
	tree := sameFolders(t, a, b)
	if tree["d/own"] != "own" {
		t.Errorf("d/own: got %q, want own", tree["d/own"])
	}
	if copies := tree.copies(); len(copies) != 1 {
		t.Errorf("conflict copies: got %v, want one of d/f7", copies)
	}
	for p, content := range tr {
		if got, ok := tree[p]; (!ok || got != content) && p != "d/f7" {
			t.Errorf("%s: got %q, want %q", p, got, content)
		}
	}
	for _, content := range []string{"mine", tr["d/f7"]} {
		if !hasContent(tree, content) {
			safety.Errorf(t, "%q is lost", content)
		}
	}
	b.wantNothingTemporary()
}

// TestStagedDirectoryArrivesAlthoughSomePathsCannotBeStaged has directories in which not everything can be put in place
// with them.
func TestStagedDirectoryArrivesAlthoughSomePathsCannotBeStaged(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("0123456789abcdef", maxStagedFile/16+1)
	fails := func(l safefs.Label) func(b *node) {
		return func(b *node) {
			var count atomic.Int64
			b.on(l, func() error {
				if count.Add(1) == 2 {
					return errors.New("input/output error")
				}
				return nil
			})
		}
	}
	for _, row := range []struct {
		name    string
		tr      tree
		prepare func(b *node)
		change  func(want tree)
		single  int64 // how many files at most are put in place by themselves
	}{
		{name: "long file", tr: tree{"d/a": "a", "d/long": long, "d/sub/z": "z"}, single: 1},
		{name: "rule file", tr: tree{"d/.resonateignore": "*.o\n", "d/a.c": "c", "d/sub/b.c": "b"}, single: 3},
		{name: "rule file below", tr: tree{"d/a.c": "c", "d/sub/.resonateignore": "*.o\n", "d/sub/b.c": "b"}, single: 3},
		{name: "ignored here", tr: tree{"d/a.c": "c", "d/a.o": "o", "d/sub/x": "x", "d/y.o/in": "y"}, prepare: func(b *node) {
			if _, err := b.replica().Ignore(t.Context(), []string{"*.o"}); err != nil {
				t.Fatal(err)
			}
		}, change: func(want tree) { delete(want, "d/a.o"); delete(want, "d/y.o/in") }},
		{name: "a file that fails", tr: newDirectory(5), prepare: fails("fetch.create"), single: 1},
		{name: "a directory that fails", tr: newDirectory(5), prepare: fails("build.mkdir"), single: 0},
		{name: "attributes that fail", tr: newDirectory(5), prepare: fails("build.mtime"), single: 6},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", nil), startNode(t, "b", nil)
			if row.prepare != nil {
				row.prepare(b)
			}
			single := b.counts("apply.new")
			a.moveIn(row.tr)
			until(t, "a has scanned", func() bool {
				seen := true
				for p := range row.tr {
					seen = seen && a.entry(strings.TrimSuffix(p, "/")) != nil
				}
				return seen
			})
			connect(a, b)
			want := make(tree)
			maps.Copy(want, row.tr)
			if row.change != nil {
				row.change(want)
			}
			eventually(t, "b has it all", func() string { return b.tree().diff(want) })
			b.wantNoEcho()
			until(t, "the roots are equal", func() bool { return a.rootHash() == b.rootHash() })
			b.wantNothingTemporary()
			if n := single.Load(); n > row.single {
				t.Errorf("files put in place by themselves: got %d, want at most %d", n, row.single)
			}
		})
	}
}

func (n *node) rootHash() (h [32]byte) {
	n.inLoop(func(r *Replica) { h = r.tree.Root().State })
	return h
}

// TestStagedDirectoryDoesNotWaitForeverForMissingEntries has a peer tell of more in a directory than it then announces.
func TestStagedDirectoryDoesNotWaitForeverForMissingEntries(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	l := newLiar(n, 0x11)
	l.meet()
	dir := merkle.Attributes{Kind: merkle.Dir, Mode: 0o755}
	l.tells(syncproto.Announcement{Path: "d", Entry: l.entry(dir), Below: 7})
	l.tells(syncproto.Announcement{Path: "d/f", Entry: l.entry(file("x")), Data: []byte("x")})
	there := func() bool { return n.tree()["d/f"] == "x" }
	until(t, "d/f waits, or has waited", func() (waits bool) {
		n.inLoop(func(r *Replica) { waits = r.at("d").staged != nil && len(r.at("d").staged.paths) == 2 })
		return waits || there()
	})
	until(t, "d is there", there)
	l.tells(syncproto.Announcement{Path: "d/late", Entry: l.entry(file("y")), Data: []byte("y")})
	until(t, "d/late is there", func() bool { return n.tree()["d/late"] == "y" })
}

// TestContentsWaitForADirectoryThatChangesAsItsLockArrives has a new directory change in the moment in which the lock
// comes for which it waits: what lies in it is not let out before it.
func TestContentsWaitForADirectoryThatChangesAsItsLockArrives(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	_, open, pass := fakepeer.OpenBarrier(t)
	whole := &locking.Grant{Scopes: []locking.Scope{{Kind: locking.Tree}}}
	n.inLoop(func(r *Replica) { r.publishLocks.AddGranted(whole, open) })
	n.write("d/f", "x")
	until(t, "both wait", func() (wait bool) {
		n.inLoop(func(r *Replica) {
			wait = r.at("d").change != nil && r.at("d").change.old && r.at("d/f").change != nil
		})
		return wait
	})
	n.inLoop(func(*Replica) {
		if err := os.Chmod(n.path("d"), 0o700); err != nil {
			t.Error(err)
		}
		pass()
	})
	until(t, "both are let out", func() bool { return n.entry("d") != nil && n.entry("d/f") != nil })
	log := n.log.String()
	if dir, file := strings.Index(log, "path=d kind="), strings.Index(log, "path=d/f kind="); dir > file {
		t.Errorf("d/f is published before d:\n%s", log)
	}
}

// TestFileWaitsForItsDirectory has a file in a new directory be ready long before that, which waits for others to be
// read.
func TestFileWaitsForItsDirectory(t *testing.T) {
	t.Parallel()
	startNode(t, "n", nil).inLoop(func(r *Replica) {
		r.paths.setChange("d", &change{path: "d", attrs: &merkle.Attributes{Kind: merkle.Dir}, reading: 1, read: 1})
		f := &change{path: "d/f", attrs: &merkle.Attributes{Kind: merkle.File}, since: time.Now().Add(-time.Hour)}
		if out := r.ordered(f); len(out) > 0 {
			t.Error("d/f is let out before d")
		}
		for path := range r.paths.with(changedHere) {
			r.paths.setChange(path, nil)
		}
	})
}

// TestDirectoryThatBrieflyReplacesAFileIsNotPublished has the node find something in a directory that stands where a
// file was. The file is back before that is published. Peers that heard of it would make a conflict copy of the file.
func TestDirectoryThatBrieflyReplacesAFileIsNotPublished(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"f": "text"})
	until(t, "the file is agreed", func() bool { return n.entry("f").Live() })
	aside := n.path(folder.HistoryDir + "-aside")
	n.inLoop(func(r *Replica) {
		err := errors.Join(os.Rename(n.path("f"), aside), os.MkdirAll(n.path("f/below"), 0o755))
		r.scanner.scanPath("f/below", changecheck.ByEvent)
		if err := errors.Join(err, os.RemoveAll(n.path("f")), os.Rename(aside, n.path("f"))); err != nil {
			t.Error(err)
		}
		r.publisher.flush(time.Now())
		if e := r.tree.Get("f/below"); e != nil {
			t.Errorf("f is a file, and f/below is published: %+v", e)
		}
	})
	holds(t, tree{"f": "text"}, n)
}

// TestWaitingSubdirectoryIsStagedOnceItsParentIsInPlace has a new directory come while the one that it is in is being
// written. When that is in place, all of it is put together at once, and not when what waits is looked at again.
func TestWaitingSubdirectoryIsStagedOnceItsParentIsInPlace(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	written := make(chan struct{})
	n.on("build.mkdir", func() error {
		<-written
		return nil
	})
	l := newLiar(n, 0x11)
	l.meet()
	dir := merkle.Attributes{Kind: merkle.Dir, Mode: 0o755}
	l.tells(syncproto.Announcement{Path: "top", Entry: l.entry(dir), Below: 1})
	l.tells(syncproto.Announcement{Path: "top/f", Entry: l.entry(file("x")), Data: []byte("x")})
	l.tells(syncproto.Announcement{Path: "top/d", Entry: l.entry(dir), Below: 3}) // one of which does not come: the rest waits for it
	l.tells(syncproto.Announcement{Path: "top/d/sub", Entry: l.entry(dir), Below: 1})
	l.tells(syncproto.Announcement{Path: "top/d/sub/f", Entry: l.entry(file("x")), Data: []byte("x")})
	until(t, "top/d/sub/f waits", func() (waits bool) {
		n.inLoop(func(r *Replica) { waits = len(r.at("top/d/sub").awaitedBy) == 1 })
		return waits
	})
	close(written)
	until(t, "top/d/sub is part of top/d", func() (is bool) {
		n.inLoop(func(r *Replica) {
			b := r.at("top/d/sub").staged
			if is = b != nil; is && !b.arrived["top/d/sub/f"] {
				t.Error("top/d/sub/f still waits for its directory")
			}
		})
		return is
	})
}

// TestStagedDirectorySurvivesAKill kills the receiver before and after a new directory is put in place.
func TestStagedDirectorySurvivesAKill(t *testing.T) {
	t.Parallel()
	tr := newDirectory(20)
	for _, row := range []struct {
		name    string
		at      safefs.Label
		inPlace bool
	}{
		{"half written", "build.mtime", false}, {"written", "build.land", false},
		{"in place", "publish.intent", true}, {"acknowledged", "commit.sync", true},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", nil), startNode(t, "b", nil)
			connect(a, b)
			sameFolders(t, a, b)
			var dead atomic.Bool
			l := row.at
			b.on(l, func() error {
				if !row.inPlace || exists(b.path("d")) {
					b.dead.Store(true)
					dead.Store(true)
					return errKilled
				}
				return nil
			})
			a.moveIn(tr)
			until(t, "b is killed", dead.Load)
			b.end()
			if got := exists(b.path("d")); got != row.inPlace {
				t.Errorf("d is there after the kill: got %v", got)
			}
			b.on(l, func() error { return nil })
			b.start()
			holds(t, tr, a, b)
			b.wantNoEcho()
			b.wantNothingTemporary()
			if h := b.history(); len(h) != 0 {
				t.Errorf("history: got %v, want nothing", h)
			}
		})
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
