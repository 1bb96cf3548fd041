package replica

import (
	"context"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

func (n *node) isSuspect(p string) bool {
	for _, h := range n.status().Held {
		if h.Path == p && h.Kind == "suspect" {
			return true
		}
	}
	return false
}

// TestUncleanBoot has the machine of a go down, which leaves what disk says; then a starts again, alone at first.
func TestUncleanBoot(t *testing.T) {
	t.Parallel()
	base := tree{"f": "agreed", "g": "stays"}
	for _, row := range []struct {
		name    string
		disk    func(a *node) // what the crash did to the folder
		peer    func(b *node) // what happened at the peer meanwhile
		suspect string
		want    tree
		history map[string]string // at a
	}{
		{
			name: "torn file", disk: func(a *node) { a.write("f", "\x00\x00\x00") }, suspect: "f",
			want: base, history: map[string]string{"f": "\x00\x00\x00"},
		},
		{
			name: "missing file", disk: func(a *node) { a.remove("f") }, suspect: "f", want: base,
		},
		{
			name: "torn file, changed at the peer", disk: func(a *node) { a.write("f", "torn") },
			peer: func(b *node) { b.write("f", "newer") }, suspect: "f",
			want: tree{"f": "newer", "g": "stays"}, history: map[string]string{"f": "torn"},
		},
		{
			name: "torn file, deleted at the peer", disk: func(a *node) { a.write("f", "torn") },
			peer: func(b *node) { b.remove("f") }, suspect: "f",
			want: tree{"g": "stays"}, history: map[string]string{"f": "torn"},
		},
		{
			name: "missing file, changed at the peer", disk: func(a *node) { a.remove("f") },
			peer: func(b *node) { b.write("f", "newer") }, suspect: "f",
			want: tree{"f": "newer", "g": "stays"},
		},
		{
			name: "missing file, deleted at the peer", disk: func(a *node) { a.remove("f") },
			peer: func(b *node) { b.remove("f") }, suspect: "f", want: tree{"g": "stays"},
		},
		{
			name: "new file", disk: func(a *node) { a.write("new", "unknown") }, suspect: "new",
			want: tree{"f": "agreed", "g": "stays", "new": "unknown"},
		},
		{
			name: "new file, another at the peer", disk: func(a *node) { a.write("new", "unknown") },
			peer: func(b *node) { b.write("new", "of the peer") }, suspect: "new",
			want:    tree{"f": "agreed", "g": "stays", "new": "of the peer"},
			history: map[string]string{"new": "unknown"},
		},
		{
			name: "file made a directory", disk: func(a *node) { a.remove("f"); a.write("f/in", "in") }, suspect: "f/in",
			want: tree{"f/in": "in", "g": "stays"},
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
			if row.peer != nil {
				row.peer(b)
				settled(t, b)
			}
			before := b.tree()
			a.o.BootID = "boot-2"
			a.start()
			until(t, row.suspect+" is suspect", func() bool { return a.isSuspect(row.suspect) })
			settled(t, a)
			if e := a.entry(row.suspect); e != nil && e.Hash() != b.entryOrNil(row.suspect, e.Hash()) && row.peer == nil {
				t.Errorf("%s was published: %v", row.suspect, e)
			}
			if d := b.tree().diff(before); d != "" {
				t.Errorf("at the peer before the meeting: %s", d)
			}
			w.restore()
			if row.name == "file made a directory" {
				eventually(t, "nothing is lost", func() string {
					if !hasContent(a.tree(), "agreed") && !a.keeps("in") {
						return "in is lost"
					}
					return b.tree().diff(a.tree())
				})
				sameFolders(t, a, b)
				if !a.keeps("in") || !a.keeps("agreed") && !b.keeps("agreed") {
					t.Errorf("lost: tree %v, history %v", a.tree(), a.history())
				}
				return
			}
			holds(t, row.want, a, b)
			until(t, "nothing is held", func() bool { return len(a.status().Held) == 0 })
			history := a.history()
			for p, c := range row.history {
				if len(history[p]) != 1 || history[p][0] != c {
					t.Errorf("history of %s: got %q, want %q", p, history[p], c)
				}
			}
			for p, c := range row.history {
				if list := b.history()[p]; len(list) > 0 && list[0] == c {
					t.Errorf("%s: the suspect content reached the peer", p)
				}
			}
			a.write("g", "life goes on")
			until(t, "later edits flow", func() bool { return b.tree()["g"] == "life goes on" })
		})
	}
}

// entryOrNil returns the hash of what n has at p, or other where it has nothing.
func (n *node) entryOrNil(p string, other [32]byte) [32]byte {
	if e := n.entry(p); e != nil {
		return e.Hash()
	}
	return other
}

func TestUncleanBootWithoutSuspects(t *testing.T) {
	t.Parallel()
	t.Run("lone node", func(t *testing.T) {
		t.Parallel()
		a := startNode(t, "a", tree{"f": "1", "gone": "x"})
		settled(t, a)
		a.kill()
		a.write("f", "2")
		a.remove("gone")
		a.o.BootID = "boot-2"
		a.start()
		until(t, "what is there is accepted", func() bool {
			e := a.entry("f")
			return e.Live() && e.Content == file("2").Content && !a.entry("gone").Live()
		})
		if held := a.status().Held; len(held) != 0 {
			t.Errorf("held: got %+v, want none: there is nobody to ask", held)
		}
	})
	t.Run("same content, other mtime", func(t *testing.T) {
		t.Parallel()
		a, b := startNode(t, "a", tree{"f": "1"}), startNode(t, "b", nil)
		w := connect(a, b)
		holds(t, tree{"f": "1"}, a, b)
		w.cut()
		a.kill()
		at := time.Now().Add(-time.Hour).Truncate(time.Second)
		a.age("f", at)
		a.o.BootID = "boot-2"
		a.start()
		w.restore()
		until(t, "the mtime is at b", func() bool { return lstat(t, b.path("f")).ModTime().Equal(at) })
		if held := a.status().Held; len(held) != 0 {
			t.Errorf("held: got %+v, want none", held)
		}
	})
	t.Run("same boot", func(t *testing.T) {
		t.Parallel()
		a, b := startNode(t, "a", tree{"f": "1", "gone": "x"}), startNode(t, "b", nil)
		w := connect(a, b)
		holds(t, tree{"f": "1", "gone": "x"}, a, b)
		w.cut()
		a.kill()
		a.write("f", "2")
		a.remove("gone")
		a.start()
		w.restore()
		holds(t, tree{"f": "2"}, a, b)
	})
	t.Run("edit after the scan", func(t *testing.T) {
		t.Parallel()
		a, b := startNode(t, "a", tree{"f": "1"}), startNode(t, "b", nil)
		w := connect(a, b)
		holds(t, tree{"f": "1"}, a, b)
		w.cut()
		a.kill()
		a.o.BootID = "boot-2"
		a.start()
		settled(t, a)
		a.inLoop(func(r *Replica) { // as an overflow of the watcher does
			if err := os.WriteFile(a.path("f"), []byte("2"), 0o644); err != nil {
				t.Error(err)
			}
			r.startScan("", false)
		})
		w.restore()
		holds(t, tree{"f": "2"}, a, b)
	})
}

// TestKilledWhileSuspect has the process killed before the suspects of an unclean boot were dealt with.
func TestKilledWhileSuspect(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "agreed", "g": "g"}), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, tree{"f": "agreed", "g": "g"}, a, b)
	w.cut()
	a.kill()
	a.write("f", "torn")
	a.o.BootID = "boot-2"
	a.start()
	until(t, "f is suspect", func() bool { return a.isSuspect("f") })
	settled(t, a)
	a.kill()
	a.start()
	until(t, "f is still suspect", func() bool { return a.isSuspect("f") })
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	a.start()
	until(t, "f is suspect after a clean end", func() bool { return a.isSuspect("f") })
	w.restore()
	holds(t, tree{"f": "agreed", "g": "g"}, a, b)
	if got := a.history()["f"]; len(got) != 1 || got[0] != "torn" {
		t.Errorf("history of f: got %q, want the torn bytes", got)
	}
}

// TestKilledBeforeWhatIsSuspectIsWritten is killed after an unclean boot when it has given stamps, and written down nothing else.
func TestKilledBeforeWhatIsSuspectIsWritten(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "agreed"}), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, tree{"f": "agreed"}, a, b)
	w.cut()
	a.kill()
	a.write("f", "torn")
	a.o.BootID = "boot-2"
	a.on("commit.sync", func() error { return syscall.ENOSPC })
	a.start()
	until(t, "f is suspect", func() bool { return a.isSuspect("f") })
	a.write("g", "new")
	until(t, "g is let out", func() bool { return a.entry("g").Live() })
	a.kill()
	a.on("commit.sync", nil)
	a.start()
	until(t, "f is suspect again", func() bool { return a.isSuspect("f") })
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

// TestEndWhileCallsComeIn ends a node while goroutines of its own hand things to its loop: none of them holds up the end, after which what was
// not written down would be taken for somebody's changes.
func TestEndWhileCallsComeIn(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"f": "x"})
	n.inLoop(func(r *Replica) {
		for range 8 {
			r.workers.Go(func() {
				for r.do(context.Background(), func() {}) == nil {
				}
			})
		}
	})
	if err := n.end(); err != nil {
		t.Error(err)
	}
	if log := n.log.String(); strings.Contains(log, "the rest is written down at the next start") {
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

// TestEditOfWhatIsSuspect has a user go on with a file that the crash of the machine has left in doubt, while no peer is there to be asked: what he
// writes is a change like any other. What he makes where a file is missing has not seen that file, and both stay.
func TestEditOfWhatIsSuspect(t *testing.T) {
	t.Parallel()
	base := tree{"f": "agreed", "gone": "agreed, too"}
	a, b := startNode(t, "a", nil), startNode(t, "b", base)
	w := connect(a, b)
	holds(t, base, a, b)
	w.cut()
	a.kill()
	a.write("f", "torn")
	a.remove("gone")
	a.o.BootID = "boot-2"
	a.start()
	until(t, "both are suspect", func() bool { return a.isSuspect("f") && a.isSuspect("gone") })
	settled(t, a)
	a.write("f", "written since")
	a.write("gone", "made since")
	settled(t, a)
	w.restore()
	got := sameFolders(t, a, b)
	if got["f"] != "written since" {
		t.Errorf("f holds %q, and not what was written after the crash", got["f"])
	}
	for _, content := range []string{"agreed, too", "made since"} {
		if !hasContent(got, content) {
			t.Errorf("%q is not in the folder: %q", content, got)
		}
	}
}
