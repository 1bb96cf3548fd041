package replica

import (
	"maps"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
)

// TestWriteDuringARecursiveDeletionSurvives writes into a directory just before a peer's deletion moves it to the
// history, and prevents its way back.
func TestWriteDuringARecursiveDeletionSurvives(t *testing.T) {
	t.Parallel()
	for _, killed := range []bool{false, true} {
		tr := tree{"d/f": "f", "d/x": "x", "d/y": "y", "g": "g"}
		a, b := startNode(t, "a", tr), startNode(t, "b", nil)
		connect(a, b)
		holds(t, tr, a, b)
		b.once("apply.removeall", func() { b.write("d/f", "edited") })
		var reached atomic.Bool
		b.on("apply.back", func() error {
			b.dead.Store(killed)
			reached.Store(true)
			return syscall.EIO
		})
		a.takeOut("d")
		until(t, "the write is found", reached.Load)
		if killed {
			b.kill()
			b.on("apply.back", nil)
			b.start()
			holds(t, tree{"d/f": "edited", "g": "g"}, a, b)
		}
		until(t, "the peer has the write", func() bool { return slices.Contains(slices.Collect(maps.Values(a.tree())), "edited") })
		settled(t, a, b)
	}
}
