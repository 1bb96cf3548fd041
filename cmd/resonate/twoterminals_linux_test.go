package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/pkg/fs/safefs"
)

// TestTwoTerminalsAgain repeats the README's example after "rm -rf test2". The daemon that stops last has the only vote
// on locks.
func TestTwoTerminalsAgain(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	const locks = envLocks + "=" + clusterLocks
	for _, last := range []int{0, 1} {
		t.Run(fmt.Sprintf("test%d stops last", last+1), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			one := c.add("test1")
			two := c.add("test2", one)
			if safefs.Birth(two.dir) == 0 {
				t.Skip("this file system has no creation times")
			}
			hasLocks := func() {
				t.Helper()
				for _, d := range c.daemons {
					c.until(agreeWithin, func() error {
						st, err := d.status()
						away := slices.ContainsFunc(st.Peers, func(p control.Peer) bool { return p.State != "connected" })
						if err != nil || away || len(st.Peers) != 1 || st.Locks != "" {
							return fmt.Errorf("%s: got peers %+v, locks %q, %v; want one connected peer, and locks", d.name, st.Peers, st.Locks, err)
						}
						return nil
					})
					d.mustRun("lock", "-name", d.name, "-wait", "1m", "--", "true")
				}
			}
			one.write("before", "1")
			one.start(locks)
			two.start(locks)
			two.logs("msg=received path=before")
			hasLocks()
			c.daemons[1-last].stop()
			c.daemons[last].stop()

			if err := errors.Join(os.RemoveAll(two.dir), os.Mkdir(two.dir, 0o755)); err != nil {
				t.Fatal(err)
			}
			one.start(locks)
			two.start(locks)
			two.write("after", "2")
			one.logs("msg=received path=after")
			hasLocks()
			c.mustAgree()
			if _, err := os.Stat(filepath.Join(one.dir, "before")); err != nil {
				safety.Errorf(t, "the file of test1: %v", err)
			}
		})
	}
}
