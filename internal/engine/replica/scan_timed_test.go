package replica

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The node knows the contents of a directory that it has just built, and a listing would cost time for each entry.
func TestUnchangedStagedDirectoryIsNotListed(t *testing.T) {
	t.Parallel()
	a, b := newNode(t, "a", tree{"d/f": "content"}), startNode(t, "b", nil)
	old := time.Unix(1_700_000_000, 0)
	if err := os.Chtimes(a.path("d"), old, old); err != nil {
		t.Fatal(err)
	}
	a.start()
	settled(t, a)
	connect(a, b)
	holds(t, tree{"d/f": "content"}, a, b)
	b.inLoop(func(r *Replica) {
		asBuilt := func() bool {
			info, err := r.root.Lstat("d")
			return err == nil && r.paths.asStaged("d", info)
		}
		if !asBuilt() {
			t.Error("the new directory does not pass for one as it was built")
		}
		if err := os.Remove(b.path("d/f")); err != nil {
			t.Error(err)
		}
		if asBuilt() {
			t.Error("after something was removed from it, the directory still passes for one as it was built")
		}
	})
}

// The deletion raises no event, and the node resets the directory's mtime before the watcher reports the directory.
func TestDeletionBeforeItsDirectoryIsWatchedIsFound(t *testing.T) {
	t.Parallel()
	base := tree{"d/gone": "1", "d/stays": "2"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	b.inLoop(func(r *Replica) {
		away := filepath.Join(t.TempDir(), "d")
		err := errors.Join(os.Rename(b.path("d"), away), os.Remove(filepath.Join(away, "gone")), os.Rename(away, b.path("d")))
		if err != nil {
			t.Error(err)
		}
		r.catalog.EnsureRecord("d").SetDirMTime(time.Unix(1_700_000_000, 0).UnixNano())
		r.applier.applyDirMTime("d")
	})
	holds(t, tree{"d/stays": "2"}, a, b)
}

// Two directories change places just before the node sets the mtime of one of them.
func TestDeletionsAreFoundInSwappedDirectories(t *testing.T) {
	a, b := startNode(t, "a", tree{"d/one": "1", "f/two": "2"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"d/one": "1", "f/two": "2"}, a, b)
	b.inLoop(func(r *Replica) {
		b.rename("d", "e")
		b.rename("f", "d")
		b.rename("e", "f")
		for _, dir := range []string{"d", "f"} {
			r.catalog.EnsureRecord(dir).SetDirMTime(time.Unix(1_700_000_000, 0).UnixNano())
			r.applier.applyDirMTime(dir)
		}
	})
	holds(t, tree{"f/one": "1", "d/two": "2"}, a, b)
}
