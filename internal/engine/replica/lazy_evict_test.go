package replica

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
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

// A lazy node reads more than fits its cache.
func TestOldestFilesAreEvictedFirst(t *testing.T) {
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

// A file is edited just before the eviction renames it, and renaming it back fails.
func TestEditDuringAnEvictionSurvives(t *testing.T) {
	t.Parallel()
	for _, killed := range []bool{false, true} {
		a, b := startNode(t, "a", tree{"f": "old"}), newNode(t, "b", nil)
		b.o.Lazy, b.o.CacheSize = true, 1
		b.on("evict.move", sync.OnceValue(func() error { return os.WriteFile(b.path("f"), []byte("edited"), 0o644) }))
		var reached atomic.Bool
		b.on("evict.back", func() error {
			b.dead.Store(killed)
			reached.Store(true)
			return syscall.EIO
		})
		b.start()
		connect(a, b)
		settled(t, a, b)
		b.fetch("f")
		until(t, "the edit is found", reached.Load)
		if killed {
			b.kill()
			b.on("evict.back", nil)
			b.start()
			holds(t, tree{"f": "edited"}, a)
		}
		until(t, "the peer has the edit", func() bool { return slices.Contains(slices.Collect(maps.Values(a.tree())), "edited") })
	}
}
