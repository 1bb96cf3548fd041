//go:build unix

package replica

import (
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/reconcile"
)

// TestAnnouncedModeSurvivesAKill is TestAnnouncedVersionSurvivesAKill for a mode.
func TestAnnouncedModeSurvivesAKill(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "f", "d/x": "x"}), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, tree{"f": "f", "d/x": "x"}, a, b)
	a.on("commit.index", func() error { return errKilled })
	was := lstat(t, a.path("f")).Mode()
	a.chmod("f", 0o600)
	b.chmod("d", 0o700)
	has := func(n *node, p string, mode os.FileMode) func() bool {
		return func() bool { return lstat(t, filepath.Join(n.dir, p)).Mode().Perm() == mode }
	}
	until(t, "the file's mode is at b", has(b, "f", 0o600))
	until(t, "the directory's mode is at a", has(a, "d", 0o700))
	sameFolders(t, a, b)
	w.cut()
	a.kill()
	a.chmod("f", was.Perm())
	a.chmod("d", 0o755)
	a.on("commit.index", nil)
	a.start()
	w.restore()
	until(t, "the file's mode is what a's user left", has(b, "f", was.Perm()))
	until(t, "the directory's mode is what a's user left", has(b, "d", 0o755))
	sameFolders(t, a, b)
	if !has(a, "f", was.Perm())() || !has(a, "d", 0o755)() {
		t.Error("a has not what its user left")
	}
}

// TestImpliedDirectoryTakesTheAnnouncedAttributes has a node wait for the lock under which it makes a directory known
// that nobody has reported, and then be notified of it: it has the attributes that were reported.
func TestImpliedDirectoryTakesTheAnnouncedAttributes(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", nil), startNode(t, "b", tree{"d/x": "x"})
	b.chmod("d", 0o700)
	connect(a, b)
	holds(t, tree{"d/x": "x"}, a, b)
	a.inLoop(func(r *Replica) {
		e := r.tree.Get("d")
		attrs := e.Attributes
		attrs.Mode = placer.DefaultDirMode
		r.paths.setChange("d", &change{path: "d", attrs: &attrs, disk: r.catalog.CurrentDisk("d"), cause: reconcile.Implied})
		r.backlog.enqueue(&incoming{path: "d", theirs: e})
	})
	sameFolders(t, a, b)
	if e := b.entry("d"); e.Mode != 0o700 {
		t.Errorf("mode of the directory: got %o, want 700", e.Mode)
	}
}
