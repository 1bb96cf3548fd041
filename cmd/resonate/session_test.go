package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/settle"
)

// startLockers starts daemons that know each other, with the locks of the cluster, and waits until all have these and
// as many keep them as there should. The first that it returns leads.
func startLockers(t *testing.T, count, voters int, args ...string) []*daemon {
	t.Helper()
	c := newCluster(t)
	for i := range count {
		d := c.add(string(rune('a'+i)), c.daemons...)
		d.args = args
		d.start(envLocks + "=" + clusterLocks)
	}
	lead := 0
	c.until(90*time.Second, func() error {
		leaders, ready := 0, 0
		for i, d := range c.daemons {
			q, err := d.client.Quorum(t.Context())
			if err != nil || !q.Majority || q.Leader == "" {
				return fmt.Errorf("%s: %+v, %v", d.name, q, err)
			}
			for _, v := range q.Voters {
				if v.Self && v.Leader {
					leaders, lead = leaders+1, i
				}
			}
			if votesAmong(q, voters) {
				ready++
			}
		}
		if leaders != 1 || ready != voters {
			return fmt.Errorf("%d lead, and %d voters know each other, want 1 and %d", leaders, ready, voters)
		}
		return settle.Check(t.Context(), c.nodes()...)
	})
	c.daemons[0], c.daemons[lead] = c.daemons[lead], c.daemons[0]
	return c.daemons
}

// votesAmong reports whether a node knows that it is one of the given number of voters. It does not vote for a node
// that it does not know yet.
func votesAmong(q control.Quorum, voters int) bool {
	return len(q.Voters) == voters && slices.ContainsFunc(q.Voters, func(v control.Voter) bool { return v.Self })
}

// lock asks a daemon for a lock that ends with its session.
func (d *daemon) lock(resource string, wait time.Duration) (control.Lock, error) {
	r, err := control.ParseResource(resource)
	if err != nil {
		return control.Lock{}, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), wait+20*time.Second)
	defer cancel()
	return d.client.Lock(ctx, control.LockRequest{Resource: r, TTL: time.Hour, Wait: wait, Session: true, Owner: "test"})
}

// TestKilledNodesLocksAreFree kills a node whose kernel reports its death, so nobody waits for its session to expire.
func TestKilledNodesLocksAreFree(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	nodes := startLockers(t, 2, 1, "-session", "10m")
	leader, other := nodes[0], nodes[1]
	if _, err := other.lock("path:x", 0); err != nil {
		t.Fatal(err)
	}
	other.kill()
	if _, err := leader.lock("path:x", time.Minute); err != nil {
		t.Errorf("lock of a node that was killed: %v", err)
	}
}

// TestChangesDoNotWaitForWhoIsAway has a node with a long session vanish after it changes a file. Explicit locks stay
// held.
func TestChangesDoNotWaitForWhoIsAway(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	nodes := startLockers(t, 3, 3, "-session", "10m")
	holder, goes, writer := nodes[0], nodes[1], nodes[2]
	c := goes.c
	goes.write("locked", "before")
	goes.write("f", "before")
	c.mustAgree()
	if _, err := holder.lock("path:locked", 10*time.Second); err != nil {
		t.Fatal(err)
	}
	goes.write("f", "once more")
	c.mustAgree()
	goes.kill()
	has := func(d *daemon, name, text string) func() error {
		return func() error {
			if got, err := os.ReadFile(d.dir + "/" + name); string(got) != text {
				return fmt.Errorf("%s: %s is %q, %v, want %q", d.name, name, got, err, text)
			}
			return nil
		}
	}
	for i := range 3 {
		text := fmt.Sprint("after ", i)
		writer.write("f", text)
		c.until(30*time.Second, has(holder, "f", text))
		writer.write("locked", text)
		c.until(30*time.Second, has(writer, "locked", "before")) // undone
		if err := has(holder, "locked", "before")(); err != nil {
			t.Error(err)
		}
	}
}

// A daemon that stops cleanly releases its locks, so a waiter does not wait for its session.
func TestEndedNodesLocksAreFreeAtOnce(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	nodes := startLockers(t, 3, 3)
	leader, other, third := nodes[0], nodes[1], nodes[2]
	if _, err := other.lock("path:x", 0); err != nil {
		t.Fatal(err)
	}
	other.stop()
	if _, err := leader.lock("path:x", 5*time.Second); err != nil {
		t.Errorf("lock of a node that was ended: %v", err)
	}
	other.start(envLocks + "=" + clusterLocks)
	leader.stop()
	for _, d := range []*daemon{other, third} {
		l, err := d.lock("path:x", 10*time.Second)
		if err == nil {
			err = d.client.Unlock(t.Context(), l.ID)
		}
		if err != nil {
			t.Errorf("%s: lock of a leader that was ended: %v", d.name, err)
		}
	}
}

// Lock changes appear as events, and in the audit logs of the nodes involved, whose chains stay intact.
func TestLocksAreAudited(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	nodes := startLockers(t, 2, 1)
	leader, other := nodes[0], nodes[1]
	ctx, cancel := context.WithCancel(t.Context())
	events := make(chan string, 64)
	listens, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		_ = other.client.Events(ctx, func(e control.Event) error {
			switch {
			case e.Kind == control.EventListening:
				close(listens)
			case strings.HasPrefix(e.Kind, "lock-") && !e.Delegated:
				events <- e.Kind + " " + e.Path + e.Name
			}
			return nil
		})
	}()
	<-listens
	if _, err := other.lock("path:x", 0); err != nil {
		t.Fatal(err)
	}
	if _, err := other.lock("tree:d", 0); err != nil {
		t.Fatal(err)
	}
	x, _ := control.ParseResource("path:x")
	if _, err := leader.client.Force(t.Context(), x, "no reason"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"lock-granted x", "lock-granted d", "lock-forced x"} {
		select {
		case got := <-events:
			if got != want {
				t.Errorf("event: got %q, want %q", got, want)
			}
		case <-time.After(20 * time.Second):
			t.Fatalf("no event %q", want)
		}
	}
	cancel()
	<-ended
	if err := eventually(time.Minute, func() error { // the holder may learn of it after its listeners
		out, err := other.command("audit", "list", "-dir", other.dir).CombinedOutput()
		if err == nil && !strings.Contains(string(out), "lock-forced") {
			err = fmt.Errorf("the holder has not noted it:\n%s", out)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	other.stop()
	leader.stop()
	wantAudit(t, other, `lock-granted +x +\(exclusive, held by .* \(`+other.name+`\).*; test\)`, `lock-granted +directory +d `,
		`lock-forced +x +.*; .*: no reason\)`, `lock-released +directory +d +.*; the daemon is stopping\)`, `ended$`)
	wantAudit(t, leader, `lock-forced +x +\(exclusive, held by .* \(`+other.name+`\).*, because of .* \(`+leader.name+`\).*; no reason\)`, `ended$`)
}

// wantAudit checks that a stopped daemon's audit log has these lines in order, and an intact chain.
func wantAudit(t *testing.T, d *daemon, want ...string) {
	t.Helper()
	for _, verb := range []string{"verify", "list"} {
		out, err := d.command("audit", verb, "-dir", d.dir).CombinedOutput()
		if err != nil {
			t.Errorf("%s: audit %s: %v\n%s", d.name, verb, err, out)
		}
		if pattern := "(?ms)" + strings.Join(want, ".*^[^\n]*"); verb == "list" && !regexp.MustCompile(pattern).Match(out) {
			t.Errorf("%s: got\n%s\nwant\n%s", d.name, out, strings.Join(want, "\n"))
		}
	}
}

// command is a command of the user whose daemon it is.
func (d *daemon) command(args ...string) *exec.Cmd {
	exe, err := os.Executable()
	if err != nil {
		d.c.t.Fatal(err)
	}
	cmd := exec.Command(exe, args...)
	cmd.Args[0], cmd.Env = "resonate", d.environment()
	return cmd
}
