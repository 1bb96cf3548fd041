package lockservice

import (
	"bytes"
	"errors"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"resonate/locking"
)

// TestExitedProcessLosesItsLocksAtOnce has a node end without a word. What it holds is free when its process is known
// to have ended, also where it led; and else stays its own.
func TestExitedProcessLosesItsLocksAtOnce(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name        string
		leads, dead bool
	}{{"one that leads", true, true}, {"another", false, true}, {"one that may be alive", false, false}} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(t *testing.T) {
				var nodes []*node
				for i := range byte(3) {
					n := &node{t: t, id: locking.NodeID{i + 1}, dir: t.TempDir(), long: locking.MaxLength}
					n.run()
					n.d.mu.Lock()
					n.d.hasEnded = func(string) bool { return row.dead }
					n.d.mu.Unlock()
					for _, o := range nodes {
						connect(o, n)
					}
					nodes = append(nodes, n)
				}
				leader := allVote(t, nodes...)
				var holder, other *node
				for _, n := range nodes {
					if (n == leader) == row.leads {
						holder = n
					} else {
						other = n
					}
				}
				holder.mustLock(name("x"), 0)
				until(t, "all know each other's process", func() bool {
					other.d.mu.Lock()
					defer other.d.mu.Unlock()
					return len(other.d.processes) == 2
				})
				holder.kill()
				if row.dead {
					other.mustLock(name("x"), time.Minute)
					return
				}
				var refused *RefusedError
				if _, err := other.lock(name("x"), time.Second); !errors.As(err, &refused) {
					t.Errorf("a lock of who may be alive: got %v, want that it is taken", err)
				}
			})
		})
	}
}

// TestCrashSeenByTheNetworkEndsDelegations kills a node with a delegation, which only the network reports.
func TestCrashSeenByTheNetworkEndsDelegations(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a := &node{t: t, id: locking.NodeID{1}, dir: t.TempDir(), long: locking.MaxLength}
		b := &node{t: t, id: locking.NodeID{2}, dir: t.TempDir(), long: locking.MaxLength}
		a.run()
		b.run()
		connect(a, b)
		if oneTable(t, a, b) == b {
			a, b = b, a
		}
		f := locking.Scope{Kind: locking.OnePath, Path: "f"}
		if _, err := b.d.Ask([]locking.Scope{f}, time.Minute, func(RequestUpdate) {}); err != nil {
			t.Fatal(err)
		}
		until(t, "the delegation is had", func() bool { _, ok := b.d.Use(f); return ok })
		b.kill()
		a.d.Crashed(b.id)
		a.mustLock(f, time.Minute)
	})
}

// TestExitedHolderIsDetectedBehindAnOpenLink has the process of a holder end, while the leader's link to it shows
// nothing. Only the session of that very process ends.
func TestExitedHolderIsDetectedBehindAnOpenLink(t *testing.T) {
	for _, sameSession := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			a := &node{t: t, id: locking.NodeID{1}, dir: t.TempDir(), long: usualSession}
			b := &node{t: t, id: locking.NodeID{2}, dir: t.TempDir(), long: usualSession}
			a.run()
			b.run()
			connect(a, b)
			if oneTable(t, a, b) == b {
				a, b = b, a
			}
			if _, err := b.d.Ask([]locking.Scope{path("f")}, time.Minute, func(RequestUpdate) {}); err != nil {
				t.Fatal(err)
			}
			until(t, "the delegation is in use", func() bool { _, ok := b.d.Use(path("f")); return ok })
			synctest.Wait()
			a.d.mu.Lock()
			a.d.hasEnded = func(string) bool { return true }
			if !sameSession {
				a.d.owners[b.id].epoch++
			}
			a.d.mu.Unlock()
			if _, err := a.lock(path("f"), time.Second); (err == nil) != sameSession {
				t.Errorf("the session is that of the ended process: %v; the lock fails with %v", sameSession, err)
			}
		})
	}
}

// TestOnlyAnExitedProcessCountsAsEnded asks the kernel for processes.
func TestOnlyAnExitedProcessCountsAsEnded(t *testing.T) {
	if runtime.GOOS != "linux" || clockMayStop { // the second is true with the tag portable
		t.Skip("it is known on Linux alone")
	}
	own := strings.Fields(ownProcess())
	if len(own) != 4 {
		t.Fatalf("this process is %q", own)
	}
	gone, later := slices.Clone(own), slices.Clone(own)
	gone[2], later[3] = "999999999", "1" // above all that a kernel gives, and the moment of its start
	elsewhere := slices.Clone(gone)
	elsewhere[0] = "another"
	for _, row := range []struct {
		what  string
		name  []string
		ended bool
	}{{"this one", own, false}, {"one that is gone", gone, true}, {"one whose number another has", later, true}, {"one elsewhere", elsewhere, false}, {"nothing", nil, false}} {
		if got := processEnded(strings.Join(row.name, " ")); got != row.ended {
			t.Errorf("%s has ended: got %v", row.what, got)
		}
	}
}

// TestLostLockIsNamedInTheLog has a lock be lost, and reads the log.
func TestLostLockIsNamedInTheLog(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	d, err := Open(Config{Dir: t.TempDir(), Log: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	d.waiters[locking.RequestID{1}] = &waiter{ended: &Ended{Done: make(chan struct{})}}
	d.lost(locking.Event{What: locking.Lost, Request: locking.RequestID{1}, Cause: locking.Expired, Holding: locking.Holding{Scopes: []locking.Scope{name("x")}}})
	if !strings.Contains(log.String(), `"a lock is no longer held" lock=name:x because=expired`+"\n") {
		t.Errorf("the log has %s", log.String())
	}
}
