package sim

import (
	"context"
	"fmt"
	"testing"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/test/level"
	"resonate/locking"
)

// fsync waits as that call does in the mount, and returns how long it took.
func (n *node) fsync(t *testing.T, reach replica.SyncLevel, paths ...string) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(n.c.ctx, time.Minute)
	defer cancel()
	begun := time.Now()
	n.daemon.on(func() {
		if err := n.daemon.replica.AwaitSyncLevel(ctx, paths, reach); err != nil {
			t.Errorf("fsync of %s: %v", paths[0], err)
		}
	})
	return time.Since(begun)
}

// The announcement and its acknowledgement take one round trip. To learn that the peer stores the file takes no other.
func TestFsyncTakesOneRoundTrip(t *testing.T) {
	level.E2E(t)
	const trip = 100 * time.Millisecond
	for _, row := range []struct {
		name, setup string
		reach       replica.SyncLevel
		late        int // round trips for files that the peers have long acknowledged
	}{
		{"peer", "rest", replica.ReachPeer, 0},
		{"majority", "rest", replica.ReachMost, 0},
		{"selective peer", "B,C: ignore other", replica.ReachPeer, 0},
		{"selective majority", "B,C: ignore other", replica.ReachMost, 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			scenario(t, "cluster locks\nnode A\nnode B\nnode C", func(c *cluster) {
				a := c.nodes[0]
				want := func(trips int, paths ...string) {
					t.Helper()
					if took := a.fsync(t, row.reach, paths...); took.Round(trip) != time.Duration(trips)*trip {
						t.Errorf("fsync of %q took %v, want %d round trips of %v", paths, took, trips, trip)
					}
				}
				for _, w := range c.cables {
					w.delay = trip / 2
				}
				c.playFeature(row.setup + "\nA,B,C: restart\nsleep 1m\nA: write f=first g{0..3}=old\nrest")
				for i := range 3 {
					a.write("f", fmt.Sprint("edit ", i))
					want(1, "f")
					want(0, "f")
				}
				want(row.late, "g0", "g1", "g2", "g3")
				c.playFeature("rest\nsilence")
			})
		})
	}
}

// SQLite reports an I/O error if fsync fails. A slow peer is no reason for that while the lock is held.
func TestFsyncUnderALockOutlastsASlowPeer(t *testing.T) {
	scenario(t, "cluster locks\nnode A\nnode B", func(c *cluster) {
		c.playFeature("A: write f=old\nrest\nsleep 20s")
		a, paths := c.nodes[0], []string{"f"}
		var hold *replica.PathLock
		var err error
		a.daemon.on(func() {
			if hold, err = a.daemon.replica.Acquire(c.ctx, []locking.Scope{{Kind: locking.OnePath, Path: "f"}}, replica.HoldOptions{Guaranteed: true}); err == nil {
				err = hold.Add(paths)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		c.playFeature("B: stall 1s")
		a.write("f", "new")
		a.daemon.on(func() {
			defer hold.End()
			ctx, cancel := context.WithTimeout(c.ctx, 100*time.Millisecond)
			defer cancel()
			if err := hold.Sync(ctx, paths, replica.ReachPeer); err != nil || ctx.Err() == nil {
				t.Errorf("got %v, and the wait has ended with %v; want a time-out that is no error", err, ctx.Err())
			}
		})
	})
}
