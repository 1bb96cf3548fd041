package quorum

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// Locks become available again after a leader's death, even while heartbeats are suspended.
func TestADeadLeaderIsReplacedInTime(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name   string
		idle   bool
		silent bool // its streams stay open, so nobody notices
	}{{"killed in use", false, false}, {"killed when idle", true, false}, {"silent", true, true}} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(t *testing.T) {
				names := []NodeID{"a", "b", "c"}
				n := newNet(t, names...)
				n.pace = lan
				if row.idle {
					n.pace.activeFor = 100 * time.Millisecond
				}
				n.setIdle(time.Hour) // nobody would notice by himself
				n.cluster(names...)
				propose(t, n.nodes["a"], "one")
				dead, others := n.leaderAndFollowers(row.idle, names...)

				began := time.Now()
				if row.silent {
					n.mu.Lock()
					n.mute[key(dead, others[0])], n.mute[key(dead, others[1])] = true, true
					n.mu.Unlock()
					pause(time.Second) // for which it owes an answer until it is suspected
					n.nodes[others[0]].Suspect()
				} else {
					n.kill(dead)
				}
				propose(t, n.leader(others...), "two")
				t.Logf("the next command was taken in after %v", time.Since(began))
			})
		})
	}
}

// leaderAndFollowers returns the leader and the followers. For an idle table, it first waits until the leader has
// announced a long silence to all.
func (n *testNet) leaderAndFollowers(idle bool, names ...NodeID) (leader NodeID, others []NodeID) {
	n.t.Helper()
	wait(n.t, func() error {
		leader = n.leader(names...).id
		others = slices.DeleteFunc(slices.Clone(names), func(name NodeID) bool { return name == leader })
		for _, name := range others {
			if c := &n.nodes[name].current.Load().transport.lease; c.leader() != leader || idle && !c.trusts() {
				return fmt.Errorf("%s has not heard of %s, or will soon again", name, leader)
			}
		}
		return nil
	})
	return leader, others
}
