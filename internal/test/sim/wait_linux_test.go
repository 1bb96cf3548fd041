package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
)

// wantWait checks the result of a wait for a path. It must time out and name the cause, or succeed if that is "".
func (n *node) wantWait(t *testing.T, wait func(*replica.Replica, context.Context, string) error, path, cause string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(n.c.ctx, waitTime)
	defer cancel()
	var err error
	n.daemon.on(func() { err = wait(n.daemon.replica, ctx, path) })
	if (err == nil) != (cause == "") || err != nil && !(errors.Is(err, control.ErrTimeout) && strings.Contains(err.Error(), cause)) {
		t.Errorf("wait for %q: got %v, want %q", path, err, cause)
	}
}

var forAll, forMajority = (*replica.Replica).Wait, (*replica.Replica).WaitMajority

func TestWaitNamesWhatHoldsItUp(t *testing.T) {
	scenario(t, "node A\nnode B\nagree", func(c *cluster) {
		a, b := c.nodes[0], c.nodes[1]
		for i := range 150 {
			a.write(fmt.Sprintf("d%d/f%d", i%5, i), "content")
		}
		a.wantWait(t, forAll, "", "")
		c.play("A: cut 10s", "sleep 1s")
		a.wantWait(t, forAll, "", "no peer is connected")
		c.play("sleep 1m")
		a.wantWait(t, forAll, "", "")
		for i := range 5 {
			c.must(os.RemoveAll(filepath.Join(a.dir, fmt.Sprint("d", i))))
		}
		c.await("the deletions are held", func() bool { return len(a.status().Held) >= 150 })
		for _, path := range []string{"", "d1", "d1/f1"} {
			a.wantWait(t, forAll, path, "resonate held approve")
		}
		a.write("other", "new")
		if a.wantWait(t, forAll, "other", ""); b.read("other") != "new" {
			t.Errorf("after the wait, B has %q", b.read("other"))
		}
	})
}

func TestWaitForAMajority(t *testing.T) {
	scenario(t, "cluster star\nnode A\nnode B\nnode C\nA: create f old\nagree\nC: stall 5s", func(c *cluster) {
		a, b, stalled := c.nodes[0], c.nodes[1], c.nodes[2]
		a.write("f", "new")
		a.wantWait(t, forMajority, "f", "")
		if a.wantWait(t, forMajority, "", ""); b.read("f") != "new" {
			t.Errorf("after the wait, B has %q", b.read("f"))
		}
		a.wantWait(t, forAll, "f", stalled.status().Node)
		c.play("sleep 5s")
		a.wantWait(t, forAll, "f", "")
		c.play("B: cut 1m", "C: stall 5s", "sleep 1s")
		a.write("f", "newest")
		a.wantWait(t, forMajority, "f", "1 of 3 nodes")
		c.play("A: cut 1m", "sleep 10s")
		a.wantWait(t, forMajority, "f", "no peer is connected")
	})
}
