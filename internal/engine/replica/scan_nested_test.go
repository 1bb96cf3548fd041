package replica

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/folder"
	"resonate/internal/test/level"
)

// around makes a node whose folder is the one in which that of n lies.
func (n *node) around(t *testing.T, name, state string) *node {
	o := newNode(t, name, nil)
	o.dir = filepath.Dir(n.dir)
	o.o.Dir, o.o.StateHome = o.dir, state
	return o
}

// Of two nested folders of one user, the one that starts second is refused, whether it is the inner or the outer one.
func TestNestedFoldersAreRefusedUnlessIgnored(t *testing.T) {
	t.Parallel()
	in := newNode(t, "in", tree{"x": "x"})
	in.o.StateHome = filepath.Join(t.TempDir(), "state")
	in.start()
	out := in.around(t, "out", in.o.StateHome)
	refused := func(n *node, want ...string) {
		t.Helper()
		err := n.tryStart()
		if err == nil {
			t.Fatalf("%s was opened, want a refusal", n.name)
		}
		for _, w := range want {
			if !strings.Contains(err.Error(), w) {
				t.Errorf("%s: got %q, want %q in it", n.name, err, w)
			}
		}
		if _, err := os.Lstat(n.path(folder.StateDir)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the refusal left %s: %v", n.path(folder.StateDir), err)
		}
	}
	refused(out, "contains the synced folder in:", "/in/ in "+out.path(rule), "resonate remove "+in.dir)
	out.write(rule, "/in/\n/other/\n")
	out.write("f", "f")
	out.start()
	peer := startNode(t, "peer", nil)
	connect(out, peer)
	holds(t, tree{rule: "/in/\n/other/\n", "f": "f"}, peer)

	for _, name := range []string{"other", "third"} {
		if err := os.Mkdir(out.path(name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	n := newNode(t, "n", nil)
	n.dir, n.o.StateHome = out.path("third"), in.o.StateHome
	n.o.Dir = n.dir
	refused(n, "inside the synced folder "+out.dir, "resonate remove "+out.dir)
	n.dir = out.path("other")
	n.o.Dir = n.dir
	n.start()
}

// If one folder is inside another anyway, the outer one leaves out all of it, whichever starts first.
func TestNestedSyncedFolderIsLeftOut(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, first := range []string{"inner", "outer"} {
		t.Run(first+" first", func(t *testing.T) {
			t.Parallel()
			in := newNode(t, "in", nil)
			in.o.StateHome = t.TempDir()
			out, peer := in.around(t, "out", t.TempDir()), startNode(t, "peer", nil)
			out.write("f", "f")
			if first == "outer" {
				out.start()
				connect(out, peer)
				holds(t, tree{"f": "f", "in/": ""}, peer)
				in.start()
				until(t, "the outer one has seen it", func() bool { return len(out.ours().Problems) == 1 })
				in.write("d/x", "x")
				in.write("y", "y")
			} else {
				in.write("d/x", "x")
				in.write("y", "y")
				in.start()
				settled(t, in)
				out.start()
				connect(out, peer)
			}
			out.write("g", "g")
			holds(t, tree{"f": "f", "g": "g", "in/": ""}, peer)
			if w := out.why("in/y"); w.State != "ignored" || !strings.Contains(w.Remedy, "forget-folder in") {
				t.Errorf("why: got %+v", w)
			}
			if err := in.end(); err != nil {
				t.Fatal(err)
			}
			if err := os.RemoveAll(in.path(folder.StateDir)); err != nil {
				t.Fatal(err)
			}
			holds(t, tree{"f": "f", "g": "g", "in/d/x": "x", "in/y": "y"}, peer) // it is no synced folder any more
		})
	}
}
