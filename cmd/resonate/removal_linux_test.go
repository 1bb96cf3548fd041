package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// TestRemovalsKeepLocks goes from three machines to one, which holds a lock throughout: the leader dies and is
// forgotten, and then the only voter leaves. Only forgetting a dead machine that is the only voter needs a take-over.
func TestRemovalsKeepLocks(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	nodes := startLockers(t, 3, 3)
	c, dead := nodes[0].c, nodes[0]
	held := c.holdLocks(nodes[1:])
	id := dead.nodeID()
	dead.kill()
	if out := nodes[1].mustRun("peers", "forget", id); strings.Contains(out, "locks") {
		t.Errorf("forgetting one of three: got %q, want nothing about locks", out)
	}
	c.drop(dead)
	c.until(time.Minute, c.together)
	c.mustStillHold(held)

	voter := c.daemons[slices.IndexFunc(c.daemons, (*daemon).votesAlone)]
	if out := voter.mustRun("leave"); strings.Contains(out, "take-over") {
		t.Errorf("the only voter of two leaves: got %q, want no take-over", out)
	}
	c.drop(voter)
	c.mustStillHold(held)

	last := c.daemons[0]
	joined := c.add("new", last)
	joined.start(envLocks + "=" + clusterLocks)
	c.until(time.Minute, c.together)
	c.mustStillHold(held)

	id = last.nodeID()
	last.kill()
	var m control.Member
	c.until(time.Minute, func() error { // until then, the command would wait for the dead machine
		if q, err := joined.client.Quorum(t.Context()); err != nil || q.Majority {
			return fmt.Errorf("locks are still available: %v", err)
		}
		return nil
	})
	stdout, err := joined.command("peers", "forget", "-json", "-dir", joined.dir, id).Output() // without the warning
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(stdout, &m); err != nil || !m.NeedsTakeOver {
		t.Errorf("forgetting the only voter: got %+v, %v; want that a take-over is needed", m, err)
	}
	if out := joined.mustRun("peers", "forget", id); !strings.Contains(out, "resonate cluster take-over") {
		t.Errorf("forgetting the only voter: got %q, want the command for a take-over", out)
	}
	joined.mustRun("cluster", "take-over", "-yes")
	joined.mustRun("lock", "-name", "x", "--", "true")
}

// mustRun runs a command in the daemon's folder, and returns its output.
func (d *daemon) mustRun(command string, args ...string) string {
	d.c.t.Helper()
	out, err := d.command(append([]string{command, "-dir", d.dir}, args...)...).CombinedOutput()
	if err != nil {
		d.c.t.Fatalf("%s %q on %s: %v: %s", command, args, d.name, err, out)
	}
	return string(out)
}

func (d *daemon) nodeID() string {
	d.c.t.Helper()
	s, err := d.status()
	if err != nil {
		d.c.t.Fatal(err)
	}
	return s.NodeID
}

func (d *daemon) votesAlone() bool {
	q, err := d.locks().Quorum(d.c.t.Context())
	return err == nil && votesAmong(q, 1)
}

// drop ends a daemon that is no longer a member, and takes it out of the cluster.
func (c *cluster) drop(d *daemon) {
	d.kill()
	c.daemons = slices.DeleteFunc(slices.Clone(c.daemons), func(other *daemon) bool { return other == d })
}

// holdLocks has each of some daemons take a lock that ends with its session.
func (c *cluster) holdLocks(daemons []*daemon) map[*daemon]control.Lock {
	c.t.Helper()
	held := make(map[*daemon]control.Lock)
	for _, d := range daemons {
		name := fmt.Sprint("name:held-", time.Now().UnixNano())
		c.until(time.Minute, func() (err error) {
			held[d], err = d.lock(name, 0)
			return err
		})
	}
	return held
}

// mustStillHold fails the test unless the members that are left have the locks of holdLocks.
func (c *cluster) mustStillHold(held map[*daemon]control.Lock) {
	c.t.Helper()
	for _, d := range c.daemons {
		if l, holds := held[d]; holds {
			c.until(30*time.Second, func() error {
				if _, err := d.locks().Renew(c.t.Context(), l.ID, time.Hour); err != nil {
					return fmt.Errorf("%s renews the lock that it held before the removal: %w", d.name, err)
				}
				return nil
			})
		}
	}
}

// removeSome removes members of a run, some in a row, while the programs go on. At least keep members stay.
func (p *lockPlay) removeSome(keep int) {
	n := p.r.IntN(len(p.daemons) - keep + 1)
	if n == 0 {
		return
	}
	p.until(time.Minute, p.together)
	held := p.holdLocks(p.daemons)
	for range n {
		p.removeOne()
	}
	p.until(time.Minute, p.together)
	p.mustStillHold(held)
}

// removeOne removes a member in a way that needs no take-over. A node of an earlier release moves no vote for a
// removal, so it runs no command, and is not removed if it may be the only voter.
func (p *lockPlay) removeOne() {
	current := slices.DeleteFunc(slices.Clone(p.daemons), func(d *daemon) bool { return d.program != "" })
	by, d := current[p.r.IntN(len(current))], p.daemons[p.r.IntN(len(p.daemons))]
	how := []string{"connected", "killed", "stopped"}[p.r.IntN(3)]
	if len(p.daemons) < 3 && (d.program != "" || len(current) == 1) {
		d = by
	}
	switch {
	case d == by:
		how = "leaves"
	case len(p.daemons) < 3:
		how = "connected"
	case how != "connected":
		p.until(time.Minute, p.together) // three vote
	}
	p.note("%d is removed by %d: %s", slices.Index(p.all, d), slices.Index(p.all, by), how)
	p.count("removed: " + how)
	if err := p.remove(d, by, how); err != nil {
		p.t.Fatalf("removing %s on %s: %v", d.name, by.name, err)
	}
	pause(time.Duration(p.r.IntN(2)) * time.Second) // it must not grant locks meanwhile
	p.drop(d)
}

func (p *lockPlay) remove(d, by *daemon, how string) error {
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	id := d.nodeID()
	switch how {
	case "leaves":
		return control.Leave(ctx, d.locks())
	case "killed":
		d.kill()
	case "stopped":
		d.freeze()
		defer d.signal(syscall.SIGCONT)
	}
	m, err := control.Forget(ctx, by.locks(), id)
	if m.NeedsTakeOver {
		return fmt.Errorf("got: %s", m.Locks)
	}
	return err
}
