package node

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"resonate/internal/test/level"
)

// starOf starts three machines, of which the last two see each other by way of the first alone.
func starOf(t *testing.T, files map[string]string, tune ...func(*Options)) (hub, b, c *testNode) {
	t.Helper()
	hub, b, c = newMachine(t, "hub", files, tuned(tune...)), newMachine(t, "b", nil, tuned(tune...)), newMachine(t, "c", nil, tuned(tune...))
	b.joins(hub)
	c.joins(hub)
	allKnow(t, "b c hub", hub, b, c)
	settled(t, hub, b, c)
	lockable(t, hub, b, c)
	return hub, b, c
}

// TestLockBringsTheNewestOverAThird has two machines that are connected only through a third take turns changing a
// locked file. Each holder has the other's last version.
func TestLockBringsTheNewestOverAThird(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	hub, b, c := starOf(t, map[string]string{"f": "base"})
	for i := range 10 {
		from, to := b, c
		if i%2 == 1 {
			from, to = c, b
		}
		held := from.locks("f", 10*time.Second)
		want := bytes.Repeat(fmt.Appendf(nil, "%d by %s, %x\n", i, from.name, rand.Uint64()), 1<<(2*i)) // up to some megabytes
		from.write("f", string(want))
		from.unlocks(held)
		next := to.locks("f", 10*time.Second)
		if got, err := os.ReadFile(filepath.Join(to.dir, "f")); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s has the lock, and %.40q in place of %.40q", to.name, got, want)
		}
		to.unlocks(next)
	}
	settled(t, hub, b, c)
	if got := hub.names(); len(got) != 1 {
		t.Errorf("there are %q", got)
	}
}
