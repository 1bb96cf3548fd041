package sim

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"resonate/beneath"
)

// TestKilledTwiceBeforeTheFirstCommit kills B when it has just set a mode for A, and again as it starts. Meanwhile A
// removes the directory. B must not take the mode for a change of its user, which would bring the directory back.
func TestKilledTwiceBeforeTheFirstCommit(t *testing.T) {
	for seed := range uint64(10) { // one run in three has the order that matters
		synctest.Test(t, func(t *testing.T) { killTwice(t, newDice(seed)) })
	}
}

func killTwice(t *testing.T, d *dice) {
	c := startCluster(t, d, shape{sites: []string{"", ""}})
	a, b := c.nodes[0], c.nodes[1]
	dir := filepath.Join(a.dir, "d")
	var modeSet atomic.Bool
	var kills atomic.Int32
	atLabel := func(n *node, l beneath.Label) {
		switch {
		case n != b:
		case l == "apply.chmod":
			modeSet.Store(true)
		case modeSet.Load() && kills.Add(1) <= 2:
			b.daemon.Load().kill()
		}
	}
	c.must(os.Mkdir(dir, 0o755))
	time.Sleep(3 * eventDelay) // the roots are told, and nothing is committed
	c.atLabel.Store(&atLabel)
	c.must(os.Chmod(dir, 0o700))
	time.Sleep(2 * eventDelay)
	c.must(os.Remove(dir))
	c.mustAgree()
	if got := list(a.dir); len(got) != 1 || kills.Load() < 2 {
		t.Errorf("after %d kills: got %v, want an empty folder", min(kills.Load(), 2), got)
	}
}
