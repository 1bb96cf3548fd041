package replica

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/beneath"
	"resonate/locking"
)

// together has f change a node's folder as a command does that runs under the lock of dir.
func (n *node) together(dir string, f func()) {
	n.t.Helper()
	id := locking.RequestID{1}
	n.replica().HoldBatch(id, locking.Scope{Kind: locking.Tree, Path: dir})
	f()
	if err := n.replica().EndBatch(n.t.Context(), id); err != nil {
		n.t.Fatalf("end the batch of %s: %v", n.name, err)
	}
}

// An installation is what a command makes of a folder: of each kind of change one at least.
var (
	installed = tree{"bin/tool": "version 1", "bin/old": "gone soon", "share/doc": "of version 1", "kind": "a file", "else": "untouched"}
	upgraded  = tree{
		"bin/tool": "version 2", "share/doc": "of version 2", "kind/now": "a directory", "lib/a/b": "new", "link": "-> lib/a/b",
		"share/large": noise(1, 3<<20), "else": "untouched",
	}
)

// upgrade makes installed upgraded.
func (n *node) upgrade() {
	n.t.Helper()
	n.remove("bin/old")
	n.remove("kind")
	for p := range upgraded {
		if installed[p] != upgraded[p] {
			n.remove(p)
		}
	}
	changed := tree{}
	for p, c := range upgraded {
		if installed[p] != c {
			changed[p] = c
		}
	}
	changed.write(n.t, n.dir)
}

// TestBatchGoesInWhole holds up one file of a batch at the peer, and sees that none of the others goes in before it. It
// goes on to a third node, which knows only the second, in the same way.
func TestBatchGoesInWhole(t *testing.T) {
	a := startNode(t, "a", installed)
	b, c := startNode(t, "b", nil), startNode(t, "c", nil)
	connect(a, b)
	connect(b, c)
	holds(t, installed, a, b, c)
	for _, n := range []*node{b, c} {
		held := make(chan struct{})
		n.on("fetch.whole", func() error { <-held; return nil })
		if n == b {
			a.together("", a.upgrade)
		}
		until(t, "all but one wait at "+n.name, func() bool { return n.awaitsOne() })
		if d := n.tree().diff(installed); d != "" {
			t.Errorf("a part of the batch is in place at %s: %s", n.name, d)
		}
		close(held)
	}
	holds(t, upgraded, a, b, c)
	for _, n := range []*node{b, c} {
		if log := n.log.String(); strings.Contains(log, "conflict") {
			t.Errorf("conflicts at %s", n.name)
		}
	}
}

// TestBatchesGoInInOrder holds up one file of a batch at the peer, while all of a later one is there: that does not go
// in before it.
func TestBatchesGoInInOrder(t *testing.T) {
	t.Parallel()
	before := tree{"else": "untouched"}
	a, b := startNode(t, "a", before), startNode(t, "b", nil)
	connect(a, b)
	holds(t, before, a, b)
	held := make(chan struct{})
	b.on("fetch.whole", func() error { <-held; return nil })
	first := tree{"program": noise(1, 3<<20), "notes": "of the program"}
	a.together("", func() { first.write(t, a.dir) })
	until(t, "all but one wait", b.awaitsOne)
	a.together("", func() { tree{"news": "there is a program", "script": "runs it"}.write(t, a.dir) })
	until(t, "all of the second is there", func() (so bool) {
		b.inLoop(func(r *Replica) {
			in := r.at("news").incoming
			so = len(in) == 0 && r.tree.Get("news").Live() || len(in) > 0 && in[0].packed()
		})
		return so
	})
	b.inLoop(func(*Replica) {}) // a turn in which it could go in
	if d := b.tree().diff(before); d != "" {
		t.Errorf("the second batch is in place before the first: %s", d)
	}
	close(held)
	holds(t, tree{"else": "untouched", "program": first["program"], "notes": first["notes"], "news": "there is a program", "script": "runs it"}, a, b)
}

// awaitsOne tells whether all parts of a batch but one have what they need.
func (n *node) awaitsOne() (so bool) {
	n.t.Helper()
	n.inLoop(func(r *Replica) {
		for _, p := range r.inBatches {
			waiting := 0
			for in := range p.parts {
				if !in.packed() {
					waiting++
				}
			}
			so = p.announced && waiting == 1
		}
	})
	return so
}

// TestBatchAwaitsWhatIsOnItsWay has a batch of which one file need not be fetched for it: the same comes under another
// name, or an earlier version still does at the same.
func TestBatchAwaitsWhatIsOnItsWay(t *testing.T) {
	before := tree{"else": "untouched"}
	long := noise(1, 3<<20)
	for _, row := range []struct {
		name    string
		earlier tree
		batch   tree
		held    int32 // which file is the last to come
	}{
		{"two of one content", nil, tree{"one": long, "two": long, "small": "s"}, 2},
		{"an earlier version", tree{"one": noise(2, 3<<20)}, tree{"one": long, "small": "s"}, 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			a, b := startNode(t, "a", before), startNode(t, "b", nil)
			connect(a, b)
			holds(t, before, a, b)
			var whole atomic.Int32
			held := make(chan struct{})
			b.on("fetch.whole", func() error {
				if whole.Add(1) == row.held {
					<-held
				}
				return nil
			})
			if row.earlier != nil {
				outside := t.TempDir() // a file that is made in place may be published while it is empty
				row.earlier.write(t, outside)
				if err := os.Rename(outside+"/one", a.path("one")); err != nil {
					t.Fatal(err)
				}
				until(t, "the earlier version is on its way", func() bool { return whole.Load() > 0 })
			}
			a.together("", func() { row.batch.write(t, a.dir) })
			until(t, "all but one wait", b.awaitsOne)
			if d := b.tree().diff(before); d != "" {
				t.Errorf("a part of the batch is in place: %.200s", d)
			}
			close(held)
			want := maps.Clone(before)
			maps.Copy(want, row.batch)
			holds(t, want, a, b)
		})
	}
}

// TestKilledInABatch kills a node at each step of putting a batch in place. It has all of it after its next start,
// though nobody is there to ask.
func TestKilledInABatch(t *testing.T) {
	small := tree{"bin/tool": "version 2", "new/a": "a", "new/b": "b", "new/link": "-> a", "else": "untouched", "renamed": "the same"}
	labels := []beneath.Label{"apply.new", "apply.swap", "apply.mkdir", "history.move"}
	for _, label := range labels {
		for step := 1; ; step++ {
			reached := false
			t.Run(fmt.Sprintf("%s-%d", strings.ReplaceAll(string(label), ".", "-"), step), func(t *testing.T) {
				a, b := startNode(t, "a", tree{"bin/tool": "version 1", "bin/old": "gone soon", "else": "untouched", "name": "the same"}), startNode(t, "b", nil)
				connect(a, b)
				sameFolders(t, a, b)
				var passed atomic.Int32
				dead := make(chan struct{})
				b.on(label, func() error {
					if passed.Add(1) == int32(step) {
						b.dead.Store(true)
						close(dead)
					}
					if b.dead.Load() {
						return errKilled
					}
					return nil
				})
				a.together("", func() {
					a.remove("bin/old")
					a.remove("bin/tool")
					a.remove("name")
					small.write(t, a.dir)
				})
				until(t, "killed, or all in place", func() bool {
					select {
					case <-dead:
						reached = true
						return true
					default:
						return b.tree().diff(small) == ""
					}
				})
				if !reached {
					return
				}
				a.end()
				b.kill()
				b.on(label, nil)
				b.start()
				holds(t, small, b)
				eventually(t, "no temporary files", func() string { return leftovers(b) })
				a.start()
				connect(a, b)
				holds(t, small, a, b)
			})
			if t.Failed() || !reached {
				break
			}
		}
	}
}

// TestTellerOfABatchDies has the node that tells of a batch die before it has told all: nothing of it is in place until
// it is back.
func TestTellerOfABatchDies(t *testing.T) {
	a, b := startNode(t, "a", installed), startNode(t, "b", nil)
	connect(a, b)
	holds(t, installed, a, b)
	held := make(chan struct{})
	b.on("fetch.whole", func() error { <-held; return nil })
	a.together("", a.upgrade)
	until(t, "b knows of it", func() (so bool) {
		b.inLoop(func(r *Replica) { so = len(r.inBatches) > 0 })
		return so
	})
	a.kill()
	until(t, "a is gone", func() (gone bool) {
		b.inLoop(func(r *Replica) { gone = len(r.peers) == 0 })
		return gone
	})
	close(held)
	eventually(t, "nothing is under way", func() string {
		s := ""
		b.inLoop(func(r *Replica) {
			if r.paths.count(inbound) > 0 || len(r.inBatches) > 0 {
				s = fmt.Sprintf("%d incoming, %d parcels", r.paths.count(inbound), len(r.inBatches))
			}
		})
		return s
	})
	if d := b.tree().diff(installed); d != "" {
		t.Errorf("a part of it is in place: %s", d)
	}
	a.start()
	connect(a, b)
	holds(t, upgraded, a, b)
}

// TestEndWhileABatchWaits ends a node that has all of a batch but one file. What it has fetched is nobody's: nothing of
// it is kept as lost.
func TestEndWhileABatchWaits(t *testing.T) {
	a, b := startNode(t, "a", installed), startNode(t, "b", nil)
	connect(a, b)
	holds(t, installed, a, b)
	held := make(chan struct{})
	b.on("fetch.whole", func() error { <-held; return nil })
	a.together("", a.upgrade)
	until(t, "all but one wait", b.awaitsOne)
	time.AfterFunc(50*time.Millisecond, func() { close(held) }) // which the end waits for
	if err := b.end(); err != nil {
		t.Fatal(err)
	}
	b.start()
	connect(a, b)
	holds(t, upgraded, a, b)
	for p := range b.history() {
		if strings.HasPrefix(p, "lost+found") {
			t.Errorf("kept: %s", p)
		}
	}
}

// TestUserChangesAPartOfABatch has a user change a file of which a new version waits for the rest of its batch.
func TestUserChangesAPartOfABatch(t *testing.T) {
	a, b := startNode(t, "a", installed), startNode(t, "b", nil)
	connect(a, b)
	holds(t, installed, a, b)
	held := make(chan struct{})
	b.on("fetch.whole", func() error { <-held; return nil })
	a.together("", a.upgrade)
	until(t, "the new version waits", func() (so bool) {
		b.inLoop(func(r *Replica) { so = len(r.at("bin/tool").incoming) > 0 && r.at("bin/tool").incoming[0].packed() })
		return so
	})
	b.write("bin/tool", "the user's")
	until(t, "b has published the user's change", func() bool { return b.entry("bin/tool").Version.Author == b.replica().self })
	close(held)
	got := sameFolders(t, a, b)
	if len(got.copies()) != 1 {
		t.Errorf("copies: %v, want one", got.copies())
	}
	for _, content := range []string{"the user's", "version 2"} {
		if !b.keeps(content) {
			t.Errorf("%q is lost", content)
		}
	}
}
