package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// files returns a tree of n files in a few directories.
func files(n int, content string) tree {
	tr := tree{}
	for i := range n {
		tr[fmt.Sprintf("d%d/f%03d", i%5, i)] = content
	}
	return tr
}

// atOnce runs do while the node's loop does nothing else.
func (n *node) atOnce(do func()) {
	n.t.Helper()
	n.inLoop(func(*Replica) { do() })
}

// moveOut moves a directory out of the folder. That is one event, so the node sees all of the deletions at once,
// however busy the machine is.
func (n *node) moveOut(dir string) {
	n.t.Helper()
	if err := os.Rename(n.path(dir), filepath.Join(n.t.TempDir(), "moved")); err != nil {
		n.t.Fatal(err)
	}
}

// below returns the tree with all its paths in dir.
func (tr tree) below(dir string) tree {
	moved := tree{}
	for path, content := range tr {
		moved[dir+"/"+path] = content
	}
	return moved
}

// wantHeld waits until a node holds n changes at least, of the given kind.
func (n *node) wantHeld(kind string, least int) {
	n.t.Helper()
	eventually(n.t, "held", func() string {
		count := 0
		for _, h := range n.status().Held {
			if h.Kind == kind {
				count++
			}
		}
		if count < least {
			return fmt.Sprintf("%s holds %d %s, want %d", n.name, count, kind, least)
		}
		return ""
	})
	n.inLoop(func(r *Replica) {
		for path, h := range r.paths.holds() {
			if h.data != nil {
				n.t.Errorf("%s: its bytes are kept in memory while it is held", path)
			}
		}
	})
	if s := n.status(); s.State != "held" || s.Held[0].Cause == "" || !strings.Contains(s.Held[0].Remedy, "resonate held") {
		n.t.Errorf("status: got %s, %+v, want held with cause and remedy", s.State, s.Held[0])
	}
}
