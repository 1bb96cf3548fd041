package replica

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"resonate/beneath"
	"resonate/control"
)

// filesOf returns n files of a KiB each.
func filesOf(n int) tree {
	tr := tree{}
	for i := range n {
		tr[fmt.Sprintf("d/f%02d", i)] = strings.Repeat(fmt.Sprintf("%04d", i), 256)
	}
	return tr
}

// here returns how many files of a KiB the node has in d.
func (n *node) here() int {
	n.t.Helper()
	list, err := os.ReadDir(n.path("d"))
	if err != nil && !os.IsNotExist(err) {
		n.t.Fatal(err)
	}
	return len(list)
}

// TestOldestGoFirst has a lazy node read more than it has room for.
func TestOldestGoFirst(t *testing.T) {
	t.Parallel()
	all := filesOf(20)
	a, b := startNode(t, "a", all), newNode(t, "b", nil)
	b.o.Lazy, b.o.CacheSize = true, 10<<10
	b.start()
	connect(a, b)
	until(t, "b knows all names", func() bool { return len(b.elsewhere("d")) == len(all) })
	for i := range 20 {
		b.fetch(fmt.Sprintf("d/f%02d", i))
		b.replica().Used("d/f00")
	}
	until(t, "there is room again", func() bool { return b.here() <= 10 })
	settled(t, a, b)
	for _, p := range []string{"d/f00", "d/f19"} {
		if b.tree()[p] != all[p] {
			t.Errorf("%s has gone, though it was read last", p)
		}
	}
	if d := a.tree().diff(all); d != "" {
		t.Errorf("at the full node: %s", d)
	}
	b.end()
	b.o.Lazy = false
	b.start()
	holds(t, all, a, b)
}

// TestTheOnlyCopyStays has a lazy node write more than it has room for, while peers are there that do not show to have
// it.
func TestTheOnlyCopyStays(t *testing.T) {
	t.Parallel()
	all := filesOf(20)
	for _, row := range []struct {
		name string
		peer func(a *node)
	}{
		{"a peer is lazy, too", func(a *node) { a.o.Lazy = true; a.start() }},
		{"a peer ignores it", func(a *node) {
			a.start()
			if _, err := a.replica().Ignore(a.t.Context(), []string{"f*"}); err != nil {
				a.t.Fatal(err)
			}
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := newNode(t, "a", nil), newNode(t, "b", nil)
			row.peer(a)
			b.o.Lazy, b.o.CacheSize = true, 10<<10
			b.start()
			connect(a, b)
			settled(t, a, b)
			all.write(t, b.dir)
			settled(t, b)
			settled(t, a, b)
			until(t, "b has looked for who has it", func() (looked bool) {
				b.inLoop(func(r *Replica) { looked = len(r.cache.Keepers()) == 0 || r.cache.Stalled() })
				return looked
			})
			if d := b.tree().diff(all); d != "" {
				t.Errorf("the only copy has gone: %s", d)
			}
		})
	}
}

// TestKilledWhileItMakesRoom kills a lazy node at each step by which a file goes. Nobody takes that for a deletion.
func TestKilledWhileItMakesRoom(t *testing.T) {
	t.Parallel()
	all := filesOf(20)
	for _, label := range []beneath.Label{"evict.intent", "publish.intent", "evict.move", "evict.remove"} {
		t.Run(string(label), func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", all), newNode(t, "b", nil)
			b.o.Lazy = true
			b.start()
			connect(a, b)
			until(t, "b knows all names", func() bool { return len(b.elsewhere("d")) == len(all) })
			for p := range all {
				b.fetch(p)
			}
			settled(t, a, b)
			b.end()
			b.o.CacheSize = 10 << 10
			var begun atomic.Bool // to make room: others write to the log, too
			dies := func(here bool) func() error {
				return func() error {
					begun.Store(true)
					if !here {
						return nil
					}
					b.dead.Store(true)
					return errKilled
				}
			}
			b.on("evict.intent", dies(label == "evict.intent"))
			if label != "evict.intent" {
				b.on(label, func() error {
					if begun.Load() {
						return dies(true)()
					}
					return nil
				})
			}
			b.start()
			until(t, "b dies", func() bool { return b.dead.Load() })
			b.kill()
			b.on(label, func() error { return nil })
			b.on("evict.intent", func() error { return nil })
			b.start()
			until(t, "there is room again", func() bool { return b.here() <= 10 })
			settled(t, a, b)
			if d := a.tree().diff(all); d != "" {
				t.Errorf("at the full node: %s", d)
			}
			if n := b.here() + len(b.elsewhere("d")); n != len(all) {
				t.Errorf("the lazy node shows %d files, want %d", n, len(all))
			}
		})
	}
}

// TestEditDuringAnEvictionInAReadOnlyDirectory wants the file back in its directory, and the edit at the peer.
func TestEditDuringAnEvictionInAReadOnlyDirectory(t *testing.T) {
	if os.Getuid() == 0 {
		runAsNobody(t)
		return
	}
	t.Parallel()
	a, b := newNode(t, "a", tree{"d/f": "old"}), newNode(t, "b", nil)
	a.chmod("d", 0o555)
	b.o.Lazy, b.o.CacheSize = true, 1
	edit := sync.OnceValue(func() error { return os.WriteFile(b.path("d/f"), []byte("edited"), 0o644) })
	b.on("evict.move", edit)
	for _, n := range []*node{a, b} {
		n.start()
		t.Cleanup(func() { os.Chmod(n.path("d"), 0o755) }) // for the removal of the folder
	}
	connect(a, b)
	settled(t, a, b)
	b.fetch("d/f")
	holds(t, tree{"d/f": "edited"}, a)
}

// TestWhatIsPinnedStays pins a directory: what is in it comes at once, also what peers put there later, and makes no
// room for others; also after a restart.
func TestWhatIsPinnedStays(t *testing.T) {
	t.Parallel()
	all := filesOf(10)
	all["p/a"], all["p/sub/b"] = strings.Repeat("a", 5<<10), strings.Repeat("b", 5<<10)
	a, b := startNode(t, "a", all), newNode(t, "b", nil)
	b.o.Lazy, b.o.CacheSize = true, 8<<10
	b.start()
	connect(a, b)
	until(t, "b knows all names", func() bool {
		return len(b.elsewhere("d")) == 10 && len(b.elsewhere("p")) == 1 && len(b.elsewhere("p/sub")) == 1
	})
	if n, err := b.replica().Pin(t.Context(), []string{"p"}); n != 1 || err != nil {
		t.Fatalf("got %d, %v", n, err)
	}
	pinned := func() bool {
		tr := b.tree()
		return tr["p/a"] == all["p/a"] && tr["p/sub/b"] == all["p/sub/b"] && tr["p/new"] == all["p/new"]
	}
	until(t, "what is pinned has come", pinned)
	all["p/new"] = "new"
	a.write("p/new", "new")
	until(t, "what is new there has come", pinned)
	for p := range all {
		b.fetch(p)
	}
	until(t, "all others have made room", func() bool { return b.here() == 0 })
	if _, err := b.replica().Unpin(t.Context(), []string{"p/a"}); !errors.Is(err, control.ErrBadArgument) {
		t.Errorf("unpin what is pinned with its directory: got %v", err)
	}
	b.end()
	b.start()
	b.fetch("d/f01")
	until(t, "that has made room again", func() bool { return b.here() == 0 })
	if !pinned() {
		t.Error("what is pinned has gone")
	}
	if n, err := b.replica().Unpin(t.Context(), []string{"p", "nothing"}); n != 1 || err != nil {
		t.Errorf("got %d, %v", n, err)
	}
	until(t, "there is room again", func() bool { return !pinned() })
}

// TestDeletedElsewhere kills a node right after it was told to delete a file that it does not have: it stays deleted.
func TestDeletedElsewhere(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "one", "g": "two"}), startLazy(t, "b")
	w := connect(a, b)
	until(t, "b knows all names", func() bool { return len(b.elsewhere("")) == 2 })
	settled(t, a, b)
	w.cut()
	if was, err := b.replica().RemoveElsewhere("f"); !was || err != nil {
		t.Fatalf("got %v, %v", was, err)
	}
	if was, err := b.replica().RemoveElsewhere("f"); was || err != nil {
		t.Errorf("again: got %v, %v", was, err)
	}
	b.kill()
	b.start()
	w.restore()
	eventually(t, "it is deleted", func() string { return a.tree().diff(tree{"g": "two"}) })
}
