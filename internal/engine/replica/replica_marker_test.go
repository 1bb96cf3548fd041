package replica

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/folder"
)

// emptyFolder does rm -rf DIR/* DIR/.resonate.
func emptyFolder(n *node) error {
	names, err := filepath.Glob(n.path("*"))
	if err != nil {
		return err
	}
	for _, name := range append(names, n.path(folder.StateDir)) {
		err = errors.Join(err, os.RemoveAll(name))
	}
	return err
}

func TestStartWithoutMarkerIsRefusedUnlessFresh(t *testing.T) {
	t.Parallel()
	base := tree{"f": "f", "d/g": "g"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	w.cut()
	was := a.replica().Node()
	if err := errors.Join(a.end(), emptyFolder(a)); err != nil {
		t.Fatal(err)
	}
	err := a.tryStart()
	if err == nil || !strings.Contains(err.Error(), a.dir) || !strings.Contains(err.Error(), "-fresh") {
		t.Fatalf("start without marker: got %v, want a refusal that names folder and remedy", err)
	}
	if got := a.tree(); len(got) != 0 {
		t.Errorf("the refusal left %v", got)
	}
	if _, err := os.Lstat(a.path(folder.StateDir)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the refusal left %s: %v", folder.StateDir, err)
	}
	a.o.Fresh = true
	a.write("new", "made meanwhile")
	a.write("f", "f")
	a.start()
	if a.replica().Node() == was {
		t.Error("-fresh kept the node")
	}
	w.restore()
	holds(t, tree{"f": "f", "d/g": "g", "new": "made meanwhile"}, a, b)
}

func TestCopiedFolderIsANewNode(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"f": "f", "g": "g"})
	settled(t, a)
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	c := newNode(t, "c", nil)
	copyAll(t, a.dir, c.dir)
	c.o.StateHome = a.o.StateHome
	a.start()
	c.start()
	if a.replica().Node() == c.replica().Node() {
		t.Fatal("the copy has the node ID of the original")
	}
	connect(a, c)
	holds(t, tree{"f": "f", "g": "g"}, a, c)
	a.remove("f")
	holds(t, tree{"g": "g"}, a, c)
}

func TestUnsuitableFoldersAreRefusedWithAReason(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"sub/deep/x": "x"})
	settled(t, a)
	for _, row := range []struct {
		name, dir string
		want      []string
	}{
		{"in use", a.dir, []string{a.dir, "in use by another resonate", "stop that one first"}},
		{"inside a synced folder", a.path("sub/deep"), []string{a.path("sub/deep"), "inside the synced folder " + a.dir, "move it out"}},
		{"the state of a synced folder", a.path(folder.StateDir), []string{"belongs to resonate itself"}},
		{"the state of a node", filepath.Join(a.o.StateHome, "resonate", a.replica().Node().String()), []string{"belongs to resonate itself"}},
	} {
		o := a.o
		o.Dir = row.dir
		before, _ := os.ReadDir(filepath.Join(o.StateHome, "resonate"))
		r, err := Open(o)
		if err == nil {
			r.Close()
			t.Errorf("%s: opened, want a refusal", row.name)
			continue
		}
		for _, w := range row.want {
			if !strings.Contains(err.Error(), w) {
				t.Errorf("%s: got %q, want %q in it", row.name, err, w)
			}
		}
		if left, _ := os.ReadDir(filepath.Join(o.StateHome, "resonate")); len(left) != len(before) {
			t.Errorf("%s: the refusal made a state directory", row.name)
		}
	}
	if _, err := os.Lstat(a.path("sub/deep/" + folder.StateDir)); err == nil {
		t.Error("the refused folder got a marker")
	}
	if d := a.tree().diff(tree{"sub/deep/x": "x"}); d != "" {
		t.Error(d)
	}
}

// The stored location identifies a node after its device numbers change. It is never truncated, so a crash cannot lose
// it.
func TestFolderLocationIsWrittenOnlyOnce(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"f": "f"})
	settled(t, n)
	file := filepath.Join(n.replica().folder.State, "place")
	was, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	n.end()
	n.start()
	settled(t, n)
	if is, err := os.Stat(file); err != nil || !is.ModTime().Equal(was.ModTime()) {
		t.Errorf("it was written again: %v, %v", is, err)
	}
}
