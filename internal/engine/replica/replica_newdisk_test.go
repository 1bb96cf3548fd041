package replica

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/pkg/fs/safefs"
)

// onNewDisk copies the folder of a node that has ended, as an administrator does, and has the copy take its place. The
// original is left at the path that it returns.
func (n *node) onNewDisk() (original string) {
	n.t.Helper()
	original = n.dir + ".old"
	if err := os.Rename(n.dir, original); err != nil {
		n.t.Fatal(err)
	}
	copyAll(n.t, original, n.dir)
	return original
}

// editMarker has the marker tell something else of the root.
func (n *node) editMarker(edit func(m *folder.Marker)) {
	n.t.Helper()
	text, err := os.ReadFile(n.path(folder.MarkerPath))
	if err != nil {
		n.t.Fatal(err)
	}
	m, err := folder.ParseMarker(string(text))
	if err != nil {
		n.t.Fatal(err)
	}
	edit(&m)
	if err := os.WriteFile(n.path(folder.MarkerPath), []byte(m.String()), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

// Both exist, and either may start first.
func TestOnlyOneOfAFolderAndItsCopyKeepsTheNodeID(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, first := range []string{"copy", "original"} {
		t.Run(first+" first", func(t *testing.T) {
			t.Parallel()
			a := startNode(t, "a", tree{"f": "f"})
			settled(t, a)
			was := a.replica().Node()
			if err := a.end(); err != nil {
				t.Fatal(err)
			}
			o := newNode(t, "original", nil)
			o.dir, o.o.StateHome = a.onNewDisk(), a.o.StateHome
			o.o.Dir = o.dir
			nodes := []*node{a, o}
			if first == "original" {
				nodes = []*node{o, a}
			}
			for _, n := range nodes {
				n.start()
			}
			if a.replica().Node() != was || o.replica().Node() == was {
				t.Errorf("the node was %s, at its place is %s now, and beside it %s", was, a.replica().Node(), o.replica().Node())
			}
			connect(a, o)
			a.write("g", "g")
			holds(t, tree{"f": "f", "g": "g"}, a, o)
		})
	}
}

// A directory's device number may change with each mount, and on an overlay its inode too. The marker of an earlier
// release lacks the root's birth time.
func TestNodeKeepsItsIDWhenDeviceAndInodeNumbersChange(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, row := range []struct {
		name  string
		edit  func(m *folder.Marker)
		moved bool
	}{
		{"device", func(m *folder.Marker) { m.Device++ }, false},
		{"inode", func(m *folder.Marker) { m.Inode++ }, false},
		{"all", func(m *folder.Marker) { m.Device++; m.Inode++; m.Birth++ }, false},
		{"earlier version", func(m *folder.Marker) { m.Device++; m.Birth = 0 }, false},
		{"device of a folder that was renamed", func(m *folder.Marker) { m.Device++ }, true},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a := startNode(t, "a", tree{"f": "f"})
			settled(t, a)
			was := a.replica().Node()
			if err := a.end(); err != nil {
				t.Fatal(err)
			}
			a.editMarker(row.edit)
			if row.moved {
				if safefs.Birth(a.dir) == 0 {
					return // nothing on this file system tells it from a copy
				}
				to := filepath.Join(filepath.Dir(a.dir), "renamed")
				if err := os.Rename(a.dir, to); err != nil {
					t.Fatal(err)
				}
				a.dir, a.o.Dir = to, to
			}
			a.start()
			if now := a.replica().Node(); now != was {
				t.Errorf("node %s became %s", was, now)
			}
			if strings.Contains(a.log.String(), "becomes a new node") {
				t.Error("it says that it became another")
			}
		})
	}
}
