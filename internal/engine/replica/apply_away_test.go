package replica

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"resonate/internal/folder"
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

// The contents of a deleted directory are renamed in the history. A kill in the middle must not return them to the
// folder, as if a user had changed them.
func TestKillDoesNotReturnADeletedDirectorysFiles(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"d/sub/f": "1", "d/sub/g": "2", "other": "3"}), startNode(t, "b", nil)
	w := connect(a, b)
	settled(t, a, b)
	var renames atomic.Int64
	b.on("history.rename", func() error {
		if renames.Add(1) != 2 {
			return nil
		}
		b.dead.Store(true)
		return errKilled
	})
	a.takeOut("d")
	until(t, "b is killed", b.dead.Load)
	w.cut()
	b.kill()
	b.start()
	w.restore()
	settled(t, a, b)
	if _, err := os.Lstat(b.path("d")); err == nil {
		t.Error("the directory is back")
	}
	if got, _ := filepath.Glob(b.path(folder.HistoryDir + "/d~*Z/sub~*Z/?~*Z")); len(got) != 2 {
		t.Errorf("renamed in the history: got %q, want both files", got)
	}
	b.restores("d", time.Time{})
	b.contains("d/sub/g", "2")
}
