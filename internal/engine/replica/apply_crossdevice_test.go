package replica

import (
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

// refuseRenamesIn makes renames into and out of dir fail, as if it had its own encryption policy or quota project.
func (n *node) refuseRenamesIn(dir string) {
	beside := func() error {
		entries, err := os.ReadDir(n.path(dir))
		for _, e := range entries {
			if folder.IsBeside(e.Name()) {
				return nil
			}
		}
		if err != nil {
			return err
		}
		return syscall.EXDEV
	}
	n.on("apply.new", beside)
	n.on("apply.swap", beside)
	var kept atomic.Int64
	n.on("history.move", func() error {
		if beside() == nil && kept.Add(1)%2 == 1 { // then what was copied
			return syscall.EXDEV
		}
		return nil
	})
	for _, whole := range []safefs.Label{"build.land", "apply.removeall", "apply.rename", "apply.link"} {
		n.on(whole, func() error { return syscall.EXDEV })
	}
}

// The file cannot be renamed out of its directory, so it waits beside its path until it is copied to the history.
func TestDeletedFileReachesTheHistoryAcrossDevices(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"enc/gone": "deleted", "enc/stays": "1"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, a.tree(), a, b)
	var beside atomic.Bool
	b.on("history.move", func() error {
		entries, err := os.ReadDir(b.path("enc"))
		for _, e := range entries {
			if folder.IsBeside(e.Name()) {
				beside.Store(true)
			}
		}
		return err
	})
	b.inLoop(func(r *Replica) { r.paths.mark("enc", noRenames) })
	a.remove("enc/gone")
	holds(t, tree{"enc/stays": "1"}, a, b)
	until(t, "the history has it", func() bool { return b.keeps("deleted") })
	if !beside.Load() {
		t.Error("it was renamed into another directory")
	}
}
