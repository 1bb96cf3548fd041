//go:build unix

package replica

import (
	"os"
	"strings"
	"syscall"
	"testing"
)

// The disk shows the same mode for all files, as FAT does. An edit there must not change the mode on other nodes.
func TestDiskWithoutModesKeepsTheSyncedMode(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"d/f": "1"}), startNode(t, "b", nil)
	if err := os.Chmod(a.path("d/f"), 0o640); err != nil {
		t.Fatal(err)
	}
	connect(a, b)
	holds(t, tree{"d/f": "1"}, a, b)
	mode := func(n *node, p string) (m os.FileMode) {
		info, err := os.Stat(n.path(p))
		if err == nil {
			m = info.Mode().Perm()
		}
		return m
	}
	until(t, "b has the mode", func() bool { return mode(b, "d/f") == 0o640 })
	settled(t, b)
	b.inLoop(func(r *Replica) {
		if err := os.Chmod(b.path("d/f"), 0o777); err != nil {
			t.Error(err)
		}
		r.catalog.Record("d/f").Mode = 0o777 // it was left like that
	})
	b.write("d/f", "2")
	holds(t, tree{"d/f": "2"}, a, b)
	sameFolders(t, a, b)
	if got := mode(a, "d/f"); got != 0o640 {
		t.Errorf("the mode of the others is %v, want that of before", got)
	}
}

func TestSymlinkIsReportedOnADiskWithoutSymlinks(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "1", "link": "-> f"}), startNode(t, "b", nil)
	b.on("apply.symlink", func() error { return syscall.EPERM })
	connect(a, b)
	until(t, "the user is notified", func() (reported bool) {
		b.inLoop(func(r *Replica) {
			p := r.problems.First("link")
			reported = p != nil && strings.Contains(p.Cause, "does not support symbolic links") && strings.Contains(p.Remedy, "a copy")
		})
		return reported
	})
	until(t, "all else is there", func() bool { return b.tree()["f"] == "1" })
}
