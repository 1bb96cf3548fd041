package sim

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/locking/quorum"
)

// withPair runs f with the only voter of two nodes, and its client.
func withPair(t *testing.T, seed int, f func(c *cluster, voter, client *node)) {
	t.Helper()
	scenario(t, fmt.Sprintf("seed %d\ncluster locks\nnode A\nnode B\nagree", seed), func(c *cluster) {
		if a, b := c.nodes[0], c.nodes[1]; a.votes() {
			f(c, a, b)
		} else {
			f(c, b, a)
		}
	})
}

func (n *node) votes() bool {
	return n.daemon.serving && n.daemon.lockService.Status().Role == quorum.Voter
}

// steps takes steps at the node.
func (n *node) steps(steps ...string) {
	for _, s := range steps {
		n.c.play(n.name + ": " + s)
	}
}

// request asks for a lock on a name: with a TTL as "resonate lock -offline" does, and else within the session.
func (n *node) request(name string, ttl time.Duration) (l *lockservice.Lock, err error) {
	d := n.daemon
	if !d.serving {
		return nil, lockservice.ErrEnded
	}
	scopes := []locking.Scope{{Kind: locking.Name, Path: name}}
	d.on(func() { l, err = d.lockService.Lock(d.ctx, &locking.Acquire{Scopes: scopes, TTL: ttl, Free: ttl > 0}) })
	return l, err
}

// wantGranted wants a lock to be granted within a time.
func (n *node) wantGranted(name string, ttl, within time.Duration) *lockservice.Lock {
	begun := time.Now()
	for {
		l, err := n.request(name, ttl)
		if took := time.Since(begun); took > within {
			n.c.fail("test", "%s: lock %s: got %v after %v, want the lock within %v", n.name, name, err, took, within)
			return &lockservice.Lock{Grant: new(locking.Grant), Ended: new(lockservice.Ended)}
		}
		if err == nil {
			return l
		}
		time.Sleep(within / 100)
	}
}

// wantTaken wants a lock to be refused because it has a holder.
func (n *node) wantTaken(name string) {
	var refused *lockservice.RefusedError
	if _, err := n.request(name, 0); !errors.As(err, &refused) || refused.Reason != locking.Taken {
		n.c.fail("test", "%s: lock %s: got %v, want that it is taken", n.name, name, err)
	}
}

// wantNone wants a lock not to be granted for a time.
func (n *node) wantNone(name string, length time.Duration) {
	for begun := time.Now(); time.Since(begun) < length; time.Sleep(100 * time.Millisecond) {
		if _, err := n.request(name, 0); err == nil && time.Since(begun) < length {
			n.c.fail("unsafe", "%s got the lock %s after %v, want none for %v", n.name, name, time.Since(begun), length)
			return
		}
	}
}

// wantHeld wants a lock of the node to be still valid.
func (n *node) wantHeld(l *lockservice.Lock) {
	if g := (&grant{daemon: n.daemon, lock: l}); !g.valid() {
		n.c.fail("test", "%s has lost a lock", n.name)
	}
}

const (
	atOnce = 100 * time.Millisecond
	week   = 7 * 24 * time.Hour
)

// TestLocksSurviveTheVotersStop stops each of two nodes in turn.
func TestLocksSurviveTheVotersStop(t *testing.T) {
	withPair(t, 1, func(c *cluster, first, second *node) {
		trip, held := first.wantGranted("trip", week, atOnce), second.wantGranted("held", 0, atOnce)
		first.wantGranted("ends", 0, atOnce)
		first.steps("stop 2m", "sleep 50ms")
		if later := second.wantGranted("ends", 0, atOnce); later.Grant.Token.Compare(held.Grant.Token) <= 0 {
			t.Errorf("token %v, want it above %v", later.Grant.Token, held.Grant.Token)
		}
		second.wantTaken("trip")
		c.play("agree")
		second.wantHeld(held)
		first.wantTaken("held")
		second.steps("stop 1m", "sleep 50ms")
		first.wantGranted("held", 0, atOnce)
		c.play("agree")
		second.wantTaken("trip")
		first.daemon.on(func() { _, _ = first.daemon.lockService.Free(c.ctx, trip.ID, nil) })
		second.wantGranted("trip", 0, atOnce)
	})
}

// TestVoteStaysWithTheLastToStop stops both nodes, and starts the one without the vote first.
func TestVoteStaysWithTheLastToStop(t *testing.T) {
	withPair(t, 1, func(c *cluster, first, second *node) {
		second.wantGranted("trip", week, atOnce)
		first.steps("stop 5s", "sleep 1s")
		second.steps("stop 2m")
		first.wantNone("other", time.Minute)
		c.play("agree")
		first.wantTaken("trip")
		first.wantGranted("other", 0, atOnce)
	})
}

// TestBothStopAtOnce stops the two nodes within the time that a hand-over takes.
func TestBothStopAtOnce(t *testing.T) {
	for gap := range 8 {
		withPair(t, gap, func(c *cluster, voter, client *node) {
			voter.wantGranted("trip", week, atOnce)
			voter.steps("stop 1s", fmt.Sprintf("sleep %dµs", 400*gap))
			client.steps("stop 2s", "sleep 3s")
			client.wantGranted("other", 0, time.Second)
			client.wantTaken("trip")
		})
	}
}

// TestPauseHandsOver pauses a voter that has a delegation of the whole folder, and a lock.
func TestPauseHandsOver(t *testing.T) {
	withPair(t, 1, func(c *cluster, voter, client *node) {
		voter.steps("create a one", "sleep 1s")
		voter.wantGranted("held", 0, atOnce)
		voter.steps("pause 10s")
		if begun := time.Now(); !client.lock("a", false) || time.Since(begun) > atOnce {
			t.Errorf("the other node has not got the lock of a file at once")
		}
		client.wantTaken("held")
		voter.wantNone("other", 5*time.Second)
		c.play("expect a=one")
		voter.wantGranted("other", 0, atOnce)
	})
}

// TestStopWithAFrozenPeer has the peer answer nothing. The voter stops quickly, and keeps its vote.
func TestStopWithAFrozenPeer(t *testing.T) {
	withPair(t, 1, func(c *cluster, voter, client *node) {
		voter.wantGranted("trip", week, atOnce)
		voter.steps("stall 10s", "stop 2s", "sleep 1100ms")
		if voter.daemon.serving {
			t.Error("the voter has not stopped within a second")
		}
		voter.wantGranted("other", 0, 2*time.Second)
		c.play("agree")
		if client.votes() {
			t.Error("the peer has taken an offer that was withdrawn")
		}
		client.wantTaken("trip")
	})
}

// TestHandOverIsInterrupted has a disruption strike at the system calls of a hand-over, on either side. The two nodes
// then run apart for a time. At most one of them grants locks, and when they meet, all locks are as they were.
func TestHandOverIsInterrupted(t *testing.T) {
	level.E2E(t)
	outcomes := make(map[string]int)
	for calls := 1; calls < 150 && !t.Failed(); calls += 3 {
		for side := range 2 {
			disruption := []string{"kill 1s", "power 1s", "cut 1s", "fail 1s"}[calls/3%4]
			withPair(t, calls, func(c *cluster, giver, recipient *node) {
				giver.wantGranted("trip", week, atOnce)
				c.play(fmt.Sprintf("%s at +%d: %s", []*node{giver, recipient}[side].name, calls, disruption))
				giver.steps("stop 1s", "sleep 500ms", "cut 6s", "sleep 5s")
				giver.traps, recipient.traps = nil, nil
				outcomes[fmt.Sprint(giver.votes(), recipient.votes())]++
				c.play("agree")
				giver.wantGranted("one", 0, time.Second)
				recipient.wantTaken("one")
				recipient.wantTaken("trip")
			})
		}
	}
	if len(outcomes) != 3 || outcomes["true true"] > 0 {
		t.Errorf("whether giver and recipient vote while apart: got %v, want each case but that both do", outcomes)
	}
}

// TestRestoredVoter restores the voter from a backup that lacks three locks.
func TestRestoredVoter(t *testing.T) {
	withPair(t, 1, func(c *cluster, voter, client *node) {
		voter.wantGranted("old", week, atOnce)
		voter.steps("backup")
		voter.wantGranted("own", week, atOnce)
		trip := client.wantGranted("trip", week, atOnce)
		client.wantGranted("short", 30*time.Second, atOnce)
		client.steps("stop 1s") // it knows its lock from the disk alone
		voter.steps("sleep 50ms", "restore 1s")
		voter.wantNone("short", 30*time.Second)
		if l := voter.wantGranted("short", 0, 15*time.Second); l.Grant.Token.Compare(trip.Grant.Token) <= 0 {
			t.Errorf("token %v, want it above %v", l.Grant.Token, trip.Grant.Token)
		}
		voter.wantTaken("trip")
		client.wantTaken("own")
		client.wantTaken("old")
	})
}

// TestRestoredFromBeforeItGaveTheVote has the other node grant locks beyond a cut line.
func TestRestoredFromBeforeItGaveTheVote(t *testing.T) {
	withPair(t, 1, func(c *cluster, first, second *node) {
		first.steps("backup", "stop 1s", "sleep 500ms", "cut 3m", "restore 1s")
		held := second.wantGranted("held", 0, atOnce)
		first.wantNone("held", time.Minute)
		first.steps("stop 1s") // it does not forget that it was restored
		first.wantNone("held", time.Minute)
		c.play("agree")
		second.wantHeld(held)
		first.wantTaken("held")
		first.wantGranted("other", 0, atOnce)
	})
}

// TestRestoredFromBeforeItGotTheVote leaves a table in which no node votes.
func TestRestoredFromBeforeItGotTheVote(t *testing.T) {
	withPair(t, 1, func(c *cluster, first, second *node) {
		second.steps("backup")
		first.steps("stop 1s", "sleep 3s")
		first.wantGranted("trip", week, atOnce)
		first.wantGranted("held", 0, atOnce)
		second.steps("restore 1s")
		second.wantNone("held", 30*time.Second)
		second.wantGranted("held", 0, 15*time.Second)
		second.wantTaken("trip")
	})
}

// TestBothAreRestored wants one of the two to recover the table.
func TestBothAreRestored(t *testing.T) {
	withPair(t, 1, func(c *cluster, voter, client *node) {
		voter.wantGranted("trip", week, atOnce)
		voter.steps("sleep 1s", "backup", "restore 1s")
		client.steps("backup", "restore 1s")
		voter.wantGranted("one", 0, 45*time.Second)
		client.wantTaken("one")
		client.wantTaken("trip")
	})
}

// TestRestoredVoterInAChain has the voter hear of the third node only through the second. If that has the vote at
// first, it hands it over when it stops.
func TestRestoredVoterInAChain(t *testing.T) {
	scenario(t, "cluster locks chain\nnode A\nnode B\nagree\nsleep 2s\nB: stop 1s\nsleep 2s\nagree\nnode C\nagree", func(c *cluster) {
		voter := c.nodes[0]
		if status := voter.daemon.lockService.Status(); !voter.votes() || len(status.Voters) != 1 {
			t.Errorf("A is not the only voter: %+v", status)
			return
		}
		voter.steps("backup", "restore 1s")
		voter.wantNone("one", 30*time.Second)
		voter.wantGranted("one", 0, 15*time.Second)
	})
}
