//go:build unix

package replica

import (
	"errors"
	"testing"

	"resonate/internal/control"
	"resonate/pkg/fs/safefs"
)

// The file is written, and its mtime set back, while no daemon runs. A repair sends it to the peers.
func TestCheckTakesAnEditWithItsOldMTimeForNoDamage(t *testing.T) {
	a, b := startOld(t, "a", checkTree), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, checkTree, a, b)
	w.cut()
	a.stopNode()
	a.editKeepingMTime("d/a")
	date := lstat(t, a.path("l")).ModTime().UnixNano()
	root, err := safefs.Open(a.dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	if err := errors.Join(root.Remove("test", "l"), root.Symlink("test", "d/b", "l"), root.SetMTime("test", "l", date)); err != nil {
		t.Fatal(err)
	}
	want := a.tree()
	a.wantCheck(control.CheckOptions{Read: true, Repair: true}, "d/a: changed", "l: changed")
	a.start()
	w.restore()
	holds(t, want, a, b)
}
