package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/locking"
	"resonate/merkle"
)

// TestKilledBeforeCommit kills a node that has put a peer's change in place and not yet written down that it has: when
// it starts again, it knows that no user of its own did this.
func TestKilledBeforeCommit(t *testing.T) {
	t.Parallel()
	base := tree{"f": "content", "d/in": "inside", "kind": "a file", "away/in": "inside"}
	for _, row := range []struct {
		name string
		peer func(b *node)
		disk func(a *node) // what a user of a does while it is down; nil: nothing
		want tree
		says bool // a has something to publish
	}{
		{
			name: "mode of a file", peer: func(b *node) { b.chmod("f", 0o600) }, want: base,
		},
		{
			name: "mode of a directory", peer: func(b *node) { b.chmod("d", 0o700) }, want: base,
		},
		{
			name: "directory deleted", peer: func(b *node) { b.removeAll("away") },
			want: tree{"f": "content", "d/in": "inside", "kind": "a file"},
		},
		{
			name: "file made a directory", peer: func(b *node) { b.remove("kind"); b.write("kind/in", "new") },
			want: tree{"f": "content", "d/in": "inside", "kind/in": "new", "away/in": "inside"},
		},
		{
			name: "directory made a file", peer: func(b *node) { b.removeAll("away"); b.write("away", "a file") },
			want: tree{"f": "content", "d/in": "inside", "kind": "a file", "away": "a file"},
		},
		{
			name: "file in what is no directory any more", peer: func(b *node) { b.write("d/new", "new") },
			disk: func(a *node) { a.removeAll("d"); a.write("d", "of the user") }, says: true,
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", nil), startNode(t, "b", base)
			w := connect(a, b)
			holds(t, base, a, b)
			killed := a.killBeforeCommit()
			row.peer(b)
			until(t, "a is killed", killed)
			w.cut()
			a.kill()
			a.on("commit.sync", nil)
			if row.disk != nil {
				row.disk(a)
			}
			a.start()
			w.restore()
			if row.want != nil {
				holds(t, row.want, a, b)
			}
			sameFolders(t, a, b)
			for _, p := range []string{"f", "d"} {
				got, want := lstat(t, a.path(p)), lstat(t, b.path(p))
				if got.Mode() != want.Mode() {
					t.Errorf("mode of %s: got %v, want %v", p, got.Mode(), want.Mode())
				}
			}
			if log := a.log.String(); strings.Contains(log, "msg=published") != row.says {
				t.Errorf("a published something: got %v, want %v", !row.says, row.says)
			}
		})
	}
}

// killBeforeCommit kills the node before it next writes down something that it has put in place, and returns a function
// that tells whether that has happened.
func (n *node) killBeforeCommit() (happened func() bool) {
	put := n.once("apply.intent", func() {})
	n.on("commit.sync", func() error {
		if !put() {
			return nil
		}
		n.dead.Store(true)
		return errKilled
	})
	return n.dead.Load
}

func (n *node) removeAll(p string) {
	n.t.Helper()
	if err := os.RemoveAll(n.path(p)); err != nil {
		n.t.Fatal(err)
	}
}

// TestHistoryThatFails has the history refuse a displaced file once: the change is in place all the same, the user is
// told, and the file gets there later.
func TestHistoryThatFails(t *testing.T) {
	t.Parallel()
	for _, label := range []string{"history.mkdir", "history.move"} {
		t.Run(label, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", nil), startNode(t, "b", tree{"d/f": "old"})
			connect(a, b)
			holds(t, tree{"d/f": "old"}, a, b)
			var failed atomic.Bool
			a.on(beneath.Label(label), func() error {
				if failed.CompareAndSwap(false, true) {
					return syscall.EIO
				}
				return nil
			})
			b.write("d/f", "new")
			holds(t, tree{"d/f": "new"}, a, b)
			until(t, label+" was reached", failed.Load)
			if !strings.Contains(a.log.String(), "history cannot be written") {
				t.Error("nobody was told that the history cannot be written")
			}
			until(t, "the history has the old file", func() bool { return a.keeps("old") })
			until(t, "no temporary file is left", func() bool { return leftovers(a) == "" })
		})
	}
}

// TestLinkThatTheHistoryNeverTook has a peer replace a link while the history cannot be written, and the node started
// anew: the link is kept then.
func TestLinkThatTheHistoryNeverTook(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", nil), startNode(t, "b", tree{"l": "-> old"})
	connect(a, b)
	holds(t, tree{"l": "-> old"}, a, b)
	a.on("history.move", func() error { return syscall.ENOSPC })
	b.remove("l")
	b.write("l", "new")
	holds(t, tree{"l": "new"}, a, b)
	a.end()
	a.on("history.move", nil)
	a.start()
	until(t, "the old link is kept", func() (kept bool) {
		filepath.WalkDir(a.path(folder.HistoryDir), func(p string, d fs.DirEntry, err error) error {
			target, _ := os.Readlink(p)
			kept = kept || target == "old"
			return err
		})
		return kept
	})
}

// TestBygoneTombstoneStaysDropped brings back a tombstone that all have seen and dropped, as a crash between two
// commits can: it is dropped again, or the trees would differ for ever.
func TestBygoneTombstoneStaysDropped(t *testing.T) {
	base := tree{"f": "content", "g": "content"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	live := a.entry("f")
	b.remove("f")
	holds(t, tree{"g": "content"}, a, b)
	forgotten(t, "f", a, b)
	dead := &merkle.Entry{Attributes: merkle.Attributes{Kind: merkle.Tombstone}, Version: live.Version}
	a.inLoop(func(r *Replica) { r.setSynced("f", dead, nil) })
	if got := a.entry("f"); got != nil {
		t.Errorf("got %v again, want nothing", got.Kind)
	}
	a.inLoop(func(r *Replica) { r.tree.Put("f", dead); r.markChanged("f") })
	settled(t, a)
	a.end()
	a.start()
	if got := a.entry("f"); got != nil {
		t.Errorf("after a restart: got %v again, want nothing", got.Kind)
	}
}

// TestKilledBeforeADirectoryIsMade ends a node when a file was taken away for a directory that is not there yet: that
// is nobody's deletion.
func TestKilledBeforeADirectoryIsMade(t *testing.T) {
	t.Parallel()
	for _, at := range []beneath.Label{"apply.mkdir", "apply.intent"} {
		t.Run(string(at), func(t *testing.T) {
			t.Parallel()
			tr := tree{"k": "content", "rest": "rest"}
			a, b := startNode(t, "a", tr), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, tr, a, b)
			var armed atomic.Bool
			stop := errors.New("no further")
			b.on(at, func() error {
				if _, err := os.Lstat(b.path("k")); err == nil {
					return nil
				}
				armed.Store(true)
				return stop
			})
			b.on("commit.sync", func() error { return stop })
			w.cut() // so that it comes as one change
			a.remove("k")
			a.write("k/in", "in")
			settled(t, a)
			w.restore()
			until(t, "the file was taken away at b", armed.Load)
			w.cut()
			b.kill()
			b.on(at, nil)
			b.on("commit.sync", nil)
			b.start()
			settled(t, b)
			if e := b.entry("k"); !e.Live() {
				t.Errorf("k at b after the kill: got %+v, want what a has made of it", e)
			}
			w.restore()
			holds(t, tree{"k/in": "in", "rest": "rest"}, a, b)
			if !b.keeps("content") {
				t.Error("what k held is lost")
			}
		})
	}
}

// TestStartsWhateverIsTemporary has things lie among the temporary files that no run leaves there today, and then also
// a history that cannot take them at first: the node starts, and keeps what may be a user's.
func TestStartsWhateverIsTemporary(t *testing.T) {
	t.Parallel()
	for _, failing := range [][]beneath.Label{nil, {"history.move", "recover.remove", "build.remove"}} {
		t.Run(fmt.Sprint(failing), func(t *testing.T) {
			t.Parallel()
			a := startNode(t, "a", tree{"f": "content"})
			settled(t, a)
			a.end()
			tree{"parked/sub/in": "of a user", "alone": "of a user, too", "empty/": "", "build.part/in": "", "some.part": ""}.write(t, a.path(folder.TmpDir))
			for _, l := range failing {
				var failed atomic.Bool
				a.on(l, func() error {
					if failed.CompareAndSwap(false, true) {
						return syscall.EIO
					}
					return nil
				})
			}
			a.start()
			until(t, "no temporary file is left", func() bool { return leftovers(a) == "" })
			if !a.keeps("of a user") || !a.keeps("of a user, too") {
				t.Errorf("history: got %v, want what may be a user's", a.history())
			}
			if d := a.tree().diff(tree{"f": "content"}); d != "" {
				t.Error(d)
			}
		})
	}
}

// TestKilledAfterSettingAside kills a node just after it has set a user's edit aside because of another node's lock:
// the file is not taken for deleted.
func TestKilledAfterSettingAside(t *testing.T) {
	t.Parallel()
	base := tree{"f": "agreed", "g": "stays"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	w.cut()
	a.inLoop(func(r *Replica) {
		a.write("f", "edited")
		info, err := r.root.Lstat("f")
		if err != nil {
			t.Error(err)
		}
		attrs := file("edited")
		c := &change{path: "f", attrs: &attrs, disk: folder.DiskOf(info)}
		if !r.setAside(c, &locking.Claim{Host: "b", Scopes: []locking.Scope{onePath("f")}}) {
			t.Error("the edit was not set aside")
		}
		a.dead.Store(true)
	})
	a.kill()
	a.start()
	settled(t, a)
	w.restore()
	eventually(t, "the agreed version is back, and the edit beside it", func() string {
		if tr := a.tree(); tr["f"] != "agreed" || !hasContent(tr, "edited") {
			return fmt.Sprint(tr)
		}
		return ""
	})
	if tr := sameFolders(t, a, b); tr["f"] != "agreed" || !hasContent(tr, "edited") {
		t.Errorf("got %v", tr)
	}
}

// TestKilledWhileAFetchedFileWaits kills a node that has fetched a long file, and waits for who writes to what that
// replaces. It was never anybody's: it does not go to the history, and is not fetched again.
func TestKilledWhileAFetchedFileWaits(t *testing.T) {
	needsLinux(t, "leases")
	t.Parallel()
	before, after := tree{"f": noise(1, 3<<20)}, tree{"f": noise(2, 3<<20)}
	a, b := startNode(t, "a", before), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, before, a, b)
	writer, err := os.OpenFile(b.path("f"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	after.write(t, a.dir)
	a.chmod("f", 0o444)
	a.age("f", time.Now().Add(-48*time.Hour))
	until(t, "all of it is there, and waits", func() (waits bool) {
		b.inLoop(func(r *Replica) {
			queue := r.at("f").incoming
			waits = len(queue) == 1 && queue[0].temp != "" && !queue[0].busy.IsZero() && queue[0].theirs.Mode == 0o444
		})
		return waits
	})
	w.cut()
	b.kill()
	writer.Close()
	b.start()
	w.restore()
	holds(t, after, a, b)
	for p := range b.history() {
		if strings.HasPrefix(p, "lost+found") {
			t.Errorf("the history has %s", p)
		}
	}
	if got := b.replica().receiver.Received.Load(); got > 1<<20 {
		t.Errorf("%d bytes were fetched again", got)
	}
}

// TestKilledInAReadOnlyDirectory kills a node while a read-only directory is writable for a moment: its mode is no
// user's.
func TestKilledInAReadOnlyDirectory(t *testing.T) {
	t.Parallel()
	base := tree{"d/f": "content"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	b.chmod("d", 0o555)
	until(t, "d is read-only at a", func() bool { return lstat(t, a.path("d")).Mode().Perm() == 0o555 })
	settled(t, a)
	w.cut()
	a.inLoop(func(r *Replica) {
		_ = r.inWritable("d/f", func() error {
			if lstat(t, a.path("d")).Mode().Perm() != 0o555 {
				a.dead.Store(true)
			}
			return syscall.EACCES
		})
	})
	a.kill()
	if got := lstat(t, a.path("d")).Mode().Perm(); got != 0o755 {
		t.Fatalf("mode after the kill: got %o, want 755", got)
	}
	a.start()
	settled(t, a)
	w.restore()
	sameFolders(t, a, b)
	for _, n := range []*node{a, b} {
		if got := lstat(t, n.path("d")).Mode().Perm(); got != 0o555 {
			t.Errorf("mode at %s: got %o, want 555", n.name, got)
		}
	}
	b.chmod("d", 0o755) // so that it can be removed
	a.chmod("d", 0o755)
}
