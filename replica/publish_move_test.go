package replica

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/beneath"
	"resonate/locking"
	"resonate/replica/internal/fixture"
)

// rename renames behind the back of the replica.
func (n *node) rename(from, to string) {
	n.t.Helper()
	if err := os.Rename(n.path(from), n.path(to)); err != nil {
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

// inode returns that of a path.
func (n *node) inode(p string) (inode uint64) {
	n.t.Helper()
	info, err := n.replica().root.Lstat(p)
	if err != nil {
		n.t.Fatal(err)
	}
	return info.Inode
}

// some returns a tree of directories and files below dir.
func some(dir string) tree {
	tr := tree{}
	for i := range 40 {
		tr[fmt.Sprintf("%s/s%d/f%d", dir, i%4, i)] = fmt.Sprint("content ", i)
	}
	tr[dir+"/link"] = "-> s0/f0"
	tr[dir+"/empty/"] = ""
	return tr
}

// TestMoveWhileTheNewestVersionComes has a lock granted for something else, and what peers know still to come: a change
// waits for that, and a move is let out as one all the same.
func TestMoveWhileTheNewestVersionComes(t *testing.T) {
	t.Parallel()
	tr := some("d")
	a, b := startNode(t, "a", tr), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tr, a, b)
	_, open, pass := fixture.OpenBarrier(t)
	whole := &locking.Grant{Scopes: []locking.Scope{{Kind: locking.Tree}}}
	a.inLoop(func(r *Replica) { r.permits.AddGranted(whole, open) })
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

// TestMoveIsOneRename moves directories and files, and sees the very same inodes under their new names on the other
// side.
func TestMoveIsOneRename(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ name, from, to string }{
		{"a directory beside itself", "d", "e"},
		{"a directory before itself in order", "d", "a"},
		{"a directory into another", "d", "other/d"},
		{"a directory out of another", "d/s1", "s1"},
		{"a file", "d/s1/f1", "d/s2/new"},
		{"a symlink", "d/link", "link"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			tr := some("d")
			tr["other/x"] = "x"
			a, b := startNode(t, "a", tr), startNode(t, "b", nil)
			connect(a, b)
			holds(t, tr, a, b)
			was := b.inode(row.from)
			sent := b.replica().receiver.Received.Load()
			a.rename(row.from, row.to)
			eventually(t, "moved at b", func() string {
				if _, err := os.Lstat(b.path(row.to)); err != nil {
					return err.Error()
				}
				return ""
			})
			sameFolders(t, a, b)
			if got := b.inode(row.to); got != was {
				t.Errorf("inode of %s at b: got %d, want %d, that of %s before", row.to, got, was, row.from)
			}
			if got := b.replica().receiver.Received.Load(); got != sent {
				t.Errorf("b fetched %d bytes", got-sent)
			}
			if got := b.history(); len(got) != 0 {
				t.Errorf("history of b: got %v, want nothing", got)
			}
		})
	}
}

// TestRemovalIsOneRename deletes a directory, and sees it in the history of the other side as it was.
func TestRemovalIsOneRename(t *testing.T) {
	t.Parallel()
	tr := some("d")
	for i := range 60 { // so that it is no burst
		tr[fmt.Sprint("rest/", i)] = "rest"
	}
	a, b := startNode(t, "a", tr), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tr, a, b)
	was := b.inode("d/s1/f1")
	a.remove("d")
	until(t, "d is gone at b", func() bool { _, err := os.Lstat(b.path("d")); return err != nil })
	sameFolders(t, a, b)
	got := b.history()
	for p, content := range some("d") {
		if p == "d/empty/" {
			continue
		}
		if len(got[p]) != 1 || got[p][0] != content {
			t.Errorf("history of %s: got %q, want %q", p, got[p], content)
		}
	}
	list, err := b.replica().History(t.Context(), "d/s1")
	if err != nil || len(list) != 10 {
		t.Fatalf("history of d/s1: got %d, %v, want 10", len(list), err)
	}
	if list, err = b.replica().History(t.Context(), "d/s1/f1"); err != nil || len(list) != 1 {
		t.Fatalf("history of d/s1/f1: got %v, %v, want one", list, err)
	}
	if got := b.inode(list[0].File); got != was {
		t.Errorf("inode of d/s1/f1 in the history: got %d, want %d: it was not moved as it was", got, was)
	}
	if _, err := b.replica().Restore(t.Context(), "d", time.Time{}); err != nil {
		t.Fatal(err)
	}
	want := some("d")
	for p, content := range tr {
		if strings.HasPrefix(p, "rest") {
			want[p] = content
		}
	}
	holds(t, want, a, b)
}

// TestRemovalSparesWhatIsNew deletes a directory while the other side, cut off, saves something into it.
func TestRemovalSparesWhatIsNew(t *testing.T) {
	t.Parallel()
	tr := some("d")
	for i := range 60 {
		tr[fmt.Sprint("rest/", i)] = "rest"
	}
	a, b := startNode(t, "a", tr), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, tr, a, b)
	w.cut()
	a.remove("d")
	b.write("d/s1/new", "new")
	b.write("d/s2/f2", "changed")
	settled(t, a)
	settled(t, b)
	w.restore()
	got := sameFolders(t, a, b)
	if got["d/s1/new"] != "new" || got["d/s2/f2"] != "changed" || got["d/s1/f1"] != "" {
		t.Errorf("got %v, want what was saved at b, and nothing else, in d", got)
	}
}

// TestMovesMeet moves on both sides at once, or against other changes, while the two are cut off from each other or
// not.
func TestMovesMeet(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		a, b func(n *node)
		want map[string]string // some of what must be there in the end
	}{
		{"a file saved into a directory against its move",
			func(n *node) { n.write("d/s1/new", "new"); n.write("d/s1/f1", "edited") },
			func(n *node) { n.tryRename("d", "e") },
			map[string]string{"e/s0/f0": "content 0"}},
		{"a into b against b into a",
			func(n *node) { n.tryRename("d", "other/d") },
			func(n *node) { n.tryRename("other", "d/other") },
			nil},
		{"to two names",
			func(n *node) { n.tryRename("d", "e") },
			func(n *node) { n.tryRename("d", "f") },
			nil},
		{"to one name, from two",
			func(n *node) { n.tryRename("d", "z") },
			func(n *node) { n.tryRename("other", "z") },
			nil},
		{"twice",
			func(n *node) { n.tryRename("d", "e"); n.tryRename("e", "f") },
			func(n *node) {},
			map[string]string{"f/s0/f0": "content 0"}},
		{"there and back",
			func(n *node) { n.tryRename("d", "e"); n.tryRename("e", "d") },
			func(n *node) {},
			map[string]string{"d/s0/f0": "content 0"}},
		{"a directory against its deletion",
			func(n *node) { n.tryRename("d", "e") },
			func(n *node) { n.remove("d") },
			map[string]string{"e/s0/f0": "content 0"}},
		{"two names swapped",
			func(n *node) { n.tryRename("d", "x"); n.tryRename("other", "d"); n.tryRename("x", "other") },
			func(n *node) {},
			map[string]string{"other/s0/f0": "content 0", "d/x": "x"}},
	} {
		for _, connected := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, connected %v", row.name, connected), func(t *testing.T) {
				t.Parallel()
				tr := some("d")
				tr["other/x"] = "x"
				a, b := startNode(t, "a", tr), startNode(t, "b", nil)
				w := connect(a, b)
				holds(t, tr, a, b)
				if !connected {
					w.cut()
				}
				row.a(a)
				row.b(b)
				if !connected {
					settled(t, a)
					settled(t, b)
					w.restore()
				}
				got := sameFolders(t, a, b)
				for p, content := range row.want {
					if got[p] != content && !connected { // else the other side's change may have come in between
						t.Errorf("%s: got %q, want %q", p, got[p], content)
					}
				}
				for _, content := range tr {
					if content != "" && !a.keeps(content) && !b.keeps(content) {
						t.Errorf("%q is lost", content)
					}
				}
				for _, content := range []string{"new", "edited"} {
					if strings.HasPrefix(row.name, "a file saved into a directory") && !hasContent(got, content) {
						t.Errorf("%q, saved at a, is not in the folder", content)
					}
				}
			})
		}
	}
}

// TestRenamedWhileSent renames a directory twice when some of what is in it is through: it must end under the last
// name, in one piece, and little of it may be sent again.
func TestRenamedWhileSent(t *testing.T) {
	t.Parallel()
	long := noise(11, 8<<20)
	for _, row := range []struct {
		name    string
		between func(a *node) // between the two renames
	}{
		{"at once", func(*node) {}},
		{"one after the other", func(a *node) { settled(t, a) }},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", nil), startNode(t, "b", nil)
			w := newWire(a, b)
			var once atomic.Bool
			w.onRead = func(total int64) {
				if total > 2<<20 && once.CompareAndSwap(false, true) {
					a.tryRename("d", "e")
					row.between(a)
					a.tryRename("e", "f")
					settled(t, a)
				}
			}
			w.restore()
			want := tree{"d/x": "x", "d/s/y": "y", "d/s/long": long}
			for p, content := range want {
				a.write(p, content)
			}
			until(t, "some of it is through", once.Load)
			got := sameFolders(t, a, b)
			for p, content := range want {
				if p = "f" + strings.TrimPrefix(p, "d"); got[p] != content {
					t.Errorf("%s: got %.20q, want %.20q", p, got[p], content)
				}
			}
			if len(got) != len(want) {
				t.Errorf("got %d names, want %d: %v", len(got), len(want), slices.Sorted(maps.Keys(got)))
			}
			// What is under way at a rename may be asked for again, under the other name: on a busy machine that is
			// more.
			if sent, most := w.blocks.Load(), int64(len(long)*2); sent >= most {
				t.Errorf("%d bytes over block streams, want less than %d: it was sent again", sent, most)
			}
		})
	}
}

// TestMoveSurvivesAKill ends a node right after it has renamed what a peer moved or deleted, before it was written
// down.
func TestMoveSurvivesAKill(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		do   func(n *node)
		at   beneath.Label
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
			until(t, "b has scanned", func() bool { var ok bool; b.inLoop(func(r *Replica) { ok = r.scanned }); return ok })
			if e := b.entry("d/s1/f1"); e != nil && (e.Live() || e.Version.Author != a.replica().self) {
				t.Errorf("d/s1/f1 at b after the kill: got %+v, want the tombstone made by a, or nothing once all had seen that", e)
			}
			w.restore()
			sameFolders(t, a, b)
		})
	}
}

// TestNeverNeitherName moves a file while the other side is away, and sees it there under one of its names at all
// times.
func TestNeverNeitherName(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a long file ", 1<<16)
	tr := tree{"old": long, "z": "z"}
	a, b := startNode(t, "a", tr), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, tr, a, b)
	w.cut()
	a.rename("old", "the new name")
	settled(t, a)
	var neither atomic.Bool
	for _, l := range []beneath.Label{"fetch.create", "fetch.complete", "apply.away", "apply.new"} {
		b.on(l, func() error {
			_, err1 := os.Lstat(b.path("old"))
			_, err2 := os.Lstat(b.path("the new name"))
			if err1 != nil && err2 != nil {
				neither.Store(true)
			}
			return nil
		})
	}
	w.restore()
	holds(t, tree{"the new name": long, "z": "z"}, a, b)
	if neither.Load() {
		t.Error("for a moment b had the file under neither name")
	}
}

// TestNewDirectoryOfAnOldInode has a new, empty directory bear the inode of one that was removed with what was in it.
func TestNewDirectoryOfAnOldInode(t *testing.T) {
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
		r.scanPath("d", false)
		if r.movedTo("e", info); r.tree.Get("e").Live() {
			t.Error("d, which was removed, passes for moved to e")
		}
	})
}
