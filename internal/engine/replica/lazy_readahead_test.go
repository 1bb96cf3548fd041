package replica

import (
	"fmt"
	"testing"
)

// read opens a file as the mount does.
func (n *node) read(path string) {
	n.t.Helper()
	n.replica().Used(path)
	n.fetch(path)
}

func TestReadingFilesInOrderDownloadsTheNextOnes(t *testing.T) {
	t.Parallel()
	all := filesOf(20)
	a, b := startNode(t, "a", all), startLazy(t, "b")
	connect(a, b)
	until(t, "b knows all names", func() bool { return len(b.elsewhere("d")) == len(all) })
	b.read("d/f00")
	b.read("d/f01")
	if settled(t, a, b); b.here() != 2 {
		t.Fatalf("%d files are here after two were read, want 2", b.here())
	}
	for i := 2; i < 5; i++ { // three more, in case the wait has ended the walk
		b.read(fmt.Sprintf("d/f%02d", i))
	}
	holds(t, all, a, b)
}

// Read-ahead stops before the cache is full, and its files are evicted for one that a program asks for.
func TestReadAheadDisplacesNothing(t *testing.T) {
	t.Parallel()
	const size = 64 << 10
	all := tree{"used": string(make([]byte, size)), "large": string(make([]byte, 9*size))}
	for i := range 30 {
		all[fmt.Sprintf("d/f%02d", i)] = fmt.Sprintf("%0*d", size, i)
	}
	a, b := startNode(t, "a", all), newNode(t, "b", nil)
	b.o.Lazy, b.o.CacheSize = true, 14*size
	b.start()
	connect(a, b)
	until(t, "b knows all names, and its room", func() (known bool) {
		b.inLoop(func(r *Replica) { known = r.cache.Room() > 0 && r.tree.Root().Files == len(all) })
		return known
	})
	used := []string{"used", "d/f00", "d/f01", "d/f02"}
	for _, path := range used {
		b.read(path)
	}
	until(t, "files are read ahead", func() bool { return b.here() > 4 })
	if settled(t, a, b); b.here() > 8 {
		t.Fatalf("%d files are here, want the 3 that were read, and at most half of the room for 10", b.here())
	}
	b.read("large")
	until(t, "there is room again", func() bool { return b.here() <= 4 })
	settled(t, a, b)
	for _, path := range append(used, "large") {
		if b.tree()[path] != all[path] {
			t.Errorf("%s was evicted, although it was used", path)
		}
	}
}
