package replica

import (
	"os"
	"testing"
	"time"
)

// apart returns two nodes that hold the same tree, the wire between them cut.
func apart(t testing.TB, tr tree) (a, b *node, w *wire) {
	t.Helper()
	a, b = startNode(t, "a", tr), startNode(t, "b", nil)
	w = connect(a, b)
	holds(t, a.tree(), a, b)
	w.cut()
	return a, b, w
}

func lstat(t testing.TB, full string) os.FileInfo {
	t.Helper()
	st, err := os.Lstat(full)
	if err != nil {
		t.Fatal(err)
	}
	return st
}

func (n *node) age(p string, mtime time.Time) {
	n.t.Helper()
	if err := os.Chtimes(n.path(p), mtime, mtime); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) chmod(p string, mode os.FileMode) {
	n.t.Helper()
	if err := os.Chmod(n.path(p), mode); err != nil {
		n.t.Fatal(err)
	}
}
