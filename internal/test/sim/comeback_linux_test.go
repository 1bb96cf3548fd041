package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/locking"
	"resonate/locking/quorum"
)

// comeBack is how long a node may be without locks while a majority of the voters runs.
const comeBack = 5 * time.Second

// TestLocksComeBack kills nodes during elections and changes of the voters.
func TestLocksComeBack(t *testing.T) {
	level.E2E(t)
	killRounds(t, level.Seed(t), 9)
}

func TestLocksComeBackInRoundsThatFailed(t *testing.T) {
	level.E2E(t)
	for _, seed := range []uint64{
		8566459362563593850, 8566459362563594078, // a node had begun to replace a voter, and the voter came back
		1659533514965842432, // a node was killed while it was sent the log
		1659533514965842413, // a candidate with a shorter log kept the other from asking
	} {
		killRounds(t, seed, 1)
	}
}

// TestLocksComeBackAlways is the same with many rounds.
func TestLocksComeBackAlways(t *testing.T) {
	level.Soak(t)
	killRounds(t, level.Seed(t), 300)
}

// killRounds runs rounds with consecutive seeds. A round's seed also chooses its kind.
func killRounds(t *testing.T, first, rounds uint64) {
	kinds := []func(*killing){(*killing).inElections, (*killing).inGrowth, (*killing).inReplacement}
	kills, longest := 0, time.Duration(0)
	for i := range rounds {
		seed, k := first+i, new(killing)
		o := simulate(t, seed, *simLogs, func(c *cluster) {
			k.cluster = c
			c.play("cluster locks lag=2ms")
			kinds[seed%uint64(len(kinds))](k)
			k.finish()
		})
		if report(t, o); len(o.Faults) > 0 {
			t.Errorf("the round with RESONATE_TEST_SEED=%d has failed", seed)
		}
		kills, longest = kills+k.kills, max(longest, k.longest)
	}
	t.Logf("%d rounds, %d kills; locks were back after %v at most", rounds, kills, longest)
}

// A killing is one round, and what its judge knows.
type killing struct {
	*cluster
	kept    locking.RequestID   // a lock that was granted before the first kill
	voters  [][]quorum.NodeID   // the sets of voters that nodes have had, in the order of their first appearance
	since   map[*node]time.Time // from when on a running node waits for a lock
	kills   int
	longest time.Duration
}

// inElections kills the leader, and then others while they elect the next one.
func (k *killing) inElections() {
	k.grow(3 + rand.N(2))
	k.begin()
	for range 3 {
		k.await(30*time.Second, func(n *node) bool { return n.daemon.lockService.Status().Leading })
		term := uint64(0)
		for _, n := range k.running() {
			s := n.daemon.lockService.Status()
			if term = max(term, s.Term); s.Leading {
				k.kill(n)
			}
		}
		for range 1 + rand.N(2) {
			k.await(30*time.Second, func(n *node) bool { return n.daemon.lockService.Status().Term > term })
			term++
			k.killAny(20 * time.Millisecond)
		}
		time.Sleep(upTo(2 * comeBack))
	}
}

// inGrowth kills nodes while one voter becomes three.
func (k *killing) inGrowth() {
	k.grow(2)
	k.begin()
	k.play("node C slow=5ms")
	k.await(30*time.Second, func(n *node) bool {
		s := n.daemon.lockService.Status()
		return s.Role == quorum.Voter && !s.Leading && s.Shared && len(s.Voters) == 0
	})
	k.killAny(300 * time.Millisecond)
	if oneIn(2) {
		k.killAny(3 * time.Second)
	}
}

// inReplacement kills nodes while a client takes the place of a voter that is away.
func (k *killing) inReplacement() {
	k.grow(4)
	voters := slices.DeleteFunc(k.running(), func(n *node) bool { return n.role() != quorum.Voter })
	voters[rand.N(len(voters))].kill(95*time.Second + upTo(15*time.Second))
	time.Sleep(85 * time.Second)
	k.begin()
	k.await(30*time.Second, func(n *node) bool { return !slices.Contains(voters, n) && n.role() == quorum.Voter })
	k.killAny(100 * time.Millisecond)
	if oneIn(2) {
		k.killAny(3 * time.Second)
	}
}

// grow starts a cluster of so many nodes, and takes a lock that has to outlast all kills.
func (k *killing) grow(nodes int) {
	for i := range nodes {
		k.play(fmt.Sprintf("node %c slow=5ms", 'A'+i))
	}
	time.Sleep(15*time.Second + upTo(5*time.Second))
	d := k.nodes[0].daemon
	d.on(func() {
		scopes := []locking.Scope{{Kind: locking.Name, Path: "kept"}}
		lock, err := d.lockService.Lock(d.ctx, &locking.Acquire{Scopes: scopes, Free: true, TTL: time.Hour})
		if k.must(err); err == nil {
			k.kept = lock.ID
		}
	})
}

func (k *killing) running() []*node {
	return slices.DeleteFunc(slices.Clone(k.nodes), func(n *node) bool { return !n.daemon.serving })
}

// await returns as soon as a condition holds for a running node, or after a time.
func (k *killing) await(most time.Duration, holds func(*node) bool) {
	for end := time.Now().Add(most); time.Now().Before(end) && !slices.ContainsFunc(k.running(), holds); {
		time.Sleep(2 * time.Millisecond)
	}
}

// killAny kills a running node within some time.
func (k *killing) killAny(within time.Duration) {
	time.Sleep(upTo(within))
	if nodes := k.running(); len(nodes) > 0 {
		k.kill(nodes[rand.N(len(nodes))])
	}
}

// kill kills a node, either for a moment, or for so long that the others have to do without it.
func (k *killing) kill(n *node) {
	down := upTo(2 * time.Second)
	if oneIn(2) {
		down += 2 * comeBack
	}
	k.note("%s is killed for %v", n.name, down)
	n.kill(down)
	k.kills++
	clear(k.since)
}

// begin has the judge watch the nodes, and each of them take locks, until the round ends.
func (k *killing) begin() {
	k.since = make(map[*node]time.Time)
	asking := make(map[*daemon]bool)
	k.clients.Go(func() {
		for sleep(k.ctx.Done(), 20*time.Millisecond) && len(k.Faults) == 0 {
			if !k.majorityRuns() {
				clear(k.since)
				continue
			}
			for _, n := range k.running() {
				if d := n.daemon; !asking[d] {
					asking[d] = true
					k.clients.Go(func() { d.on(func() { k.takeLocks(n, d) }) })
				}
				k.judge(n)
			}
		}
	})
}

func (k *killing) judge(n *node) {
	if k.since[n].IsZero() {
		k.since[n] = time.Now()
	}
	if k.longest = max(k.longest, time.Since(k.since[n])); k.longest > comeBack {
		k.fail("lockless", "%s has had no lock for %v while a majority ran: %+v", n.name, comeBack, n.daemon.lockService.Status())
	}
}

// majorityRuns tells whether most of the newest voters that a running node knows of are running.
func (k *killing) majorityRuns() bool {
	newest, up := -1, make(map[quorum.NodeID]bool)
	for _, n := range k.running() {
		id, s := n.daemon.replica.Node(), n.daemon.lockService.Status()
		if up[quorum.NodeID(fmt.Sprintf("%x", id[:]))] = true; len(s.Voters) == 0 || !s.Shared {
			continue
		}
		at := slices.IndexFunc(k.voters, func(v []quorum.NodeID) bool { return slices.Equal(v, s.Voters) })
		if at < 0 {
			at, k.voters = len(k.voters), append(k.voters, s.Voters)
		}
		if s.Leading && at < len(k.voters)-1 { // a change was taken back
			at, k.voters = len(k.voters)-1, append(slices.Delete(k.voters, at, at+1), s.Voters)
		}
		newest = max(newest, at)
	}
	if newest < 0 {
		return false
	}
	voters := k.voters[newest]
	if len(voters) == 2 && len(k.nodes) == 3 {
		k.fail("lockless", "two of three nodes vote, so the death of either stops the locks")
	}
	return 2*len(slices.DeleteFunc(slices.Clone(voters), func(v quorum.NodeID) bool { return !up[v] })) > len(voters)
}

// takeLocks has a daemon take a new lock now and then, as long as it runs.
func (k *killing) takeLocks(n *node, d *daemon) {
	for sleep(d.ctx.Done(), upTo(500*time.Millisecond)) {
		scopes := []locking.Scope{{Kind: locking.Name, Path: fmt.Sprint(rand.Uint64())}}
		if lock, err := d.lockService.Lock(d.ctx, &locking.Acquire{Scopes: scopes}); err == nil && d.serving {
			delete(k.since, n)
			_ = d.lockService.Unlock(lock.ID, scopes) // else it is over already
		}
	}
}

// finish lets all nodes return, and wants each to find the lock from before the kills.
func (k *killing) finish() {
	for _, n := range k.nodes {
		time.Sleep(time.Until(n.downUntil))
	}
	time.Sleep(comeBack + time.Second)
	for _, n := range k.running() {
		n.daemon.on(func() {
			if claim, _, err := n.daemon.lockService.Claim(context.Background(), k.kept); claim == nil || !claim.Held {
				k.fail("unsafe", "%s does not find the lock from before the kills: %v", n.name, err)
			}
		})
	}
}
