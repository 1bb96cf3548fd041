//go:build unix

package replica

import (
	"os"
	"sync"
	"testing"
)

// The file must return to its directory, and the edit must reach the peer.
func TestEditDuringAnEvictionSurvivesInAReadOnlyDirectory(t *testing.T) {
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
