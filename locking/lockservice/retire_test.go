package lockservice

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/locking"
	"resonate/locking/quorum"
)

// A team is the members of a folder, all connected to each other.
type team struct {
	t    *testing.T
	held map[*node]*Lock // the lock that each member holds throughout
	last byte            // the number of the last node that joined

	mu      sync.Mutex
	members []*node
	down    *node // dead or asleep
}

// newTeam starts the nodes, and orders them: the leader, the other voters, the clients. The last to join is of a kind:
// "desktop", "laptop" or "witness".
func newTeam(t *testing.T, size int, kind string) *team {
	tm := &team{t: t, held: make(map[*node]*Lock)}
	for range size - 1 {
		tm.join("desktop")
	}
	tm.join(kind)
	voters := 1
	if size > 3 || size == 3 && kind != "laptop" {
		voters = 3
	}
	var leader *node
	until(t, "the voters are chosen", func() bool {
		leader = oneTable(t, tm.members...)
		voting := slices.DeleteFunc(slices.Clone(tm.members), func(n *node) bool { return n.d.Status().Role != quorum.Voter })
		return len(voting) == voters && !slices.ContainsFunc(voting, func(n *node) bool { return n.mobile || len(n.d.Status().Voters) != voters })
	})
	rank := map[*node]int{}
	for _, n := range tm.members {
		rank[n] = map[quorum.Role]int{quorum.Voter: 1, quorum.Client: 2}[n.d.Status().Role]
	}
	rank[leader] = 0
	tm.mu.Lock()
	slices.SortStableFunc(tm.members, func(a, b *node) int { return cmp.Compare(rank[a], rank[b]) })
	tm.mu.Unlock()
	tm.takeLocks()
	return tm
}

func (tm *team) join(kind string) {
	tm.last++
	n := &node{
		t: tm.t, id: locking.NodeID{tm.last}, dir: tm.t.TempDir(), long: usualSession,
		mobile: kind == "laptop", witness: kind == "witness", members: tm.ids,
	}
	n.run()
	oneTable(tm.t, n) // a daemon has a table of its own before it meets the others
	for _, other := range tm.awake() {
		connect(n, other)
	}
	tm.mu.Lock()
	defer tm.mu.Unlock()
	tm.members = append(tm.members, n)
}

func (tm *team) ids() (ids []locking.NodeID) {
	tm.mu.Lock()
	defer tm.mu.Unlock()
	for _, n := range tm.members {
		ids = append(ids, n.id)
	}
	return ids
}

func (tm *team) awake() []*node {
	tm.mu.Lock()
	defer tm.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(tm.members), func(n *node) bool { return n == tm.down })
}

func (n *node) ownName() locking.Scope { return name(fmt.Sprint("held by ", n.id[0])) }

func (tm *team) takeLocks() {
	for _, n := range tm.awake() {
		tm.takeLock(n)
	}
}

func (tm *team) takeLock(n *node) { tm.held[n] = n.mustLock(n.ownName(), leaderTimeout) }

// remove removes a member by a command on another node, or on itself, as package node does.
func (tm *team) remove(n, by *node) {
	if err := by.d.Retire(tm.t.Context(), n.id); err != nil {
		tm.t.Error(err)
	}
	tm.drop(n)
}

// drop makes a member's removal known to the nodes that are awake, which disconnect it.
func (tm *team) drop(n *node) {
	for _, other := range tm.awake() {
		other.d.Forget(n.id)
	}
	tm.mu.Lock()
	tm.members = slices.DeleteFunc(tm.members, func(m *node) bool { return m == n })
	tm.mu.Unlock()
	for _, cut := range n.cuts {
		cut()
	}
}

// check fails the test unless each member that is awake has its lock, cannot get another's, and gets a free one.
func (tm *team) check(when string) {
	tm.t.Helper()
	awake := tm.awake()
	for _, n := range awake {
		until(tm.t, fmt.Sprintf("%s: node %d gets a lock", when, n.id[0]), func() bool {
			l, err := n.lock(name("free"), leaderTimeout)
			return err == nil && n.d.Unlock(l.ID, []locking.Scope{name("free")}) == nil
		})
		if n.d.Status().NeedsTakeOver {
			tm.t.Errorf("%s: node %d asks for a take-over", when, n.id[0])
		}
	}
	for i, n := range awake {
		l := tm.held[n]
		if l == nil {
			continue
		}
		var refused *RefusedError
		if _, err := awake[(i+1)%len(awake)].lock(n.ownName(), 0); !errors.As(err, &refused) || refused.Reason != locking.Taken {
			tm.t.Errorf("%s: asking for the lock of node %d: got %v, want that it is taken", when, n.id[0], err)
		}
		if !n.d.Check(n.ownName(), l.Grant.Token) {
			tm.t.Errorf("%s: node %d has lost its lock", when, n.id[0])
		}
	}
}

// A removals is one way to remove all members but the last. Members are numbered in the order of newTeam.
type removals struct {
	order []int
	down  int // the member that is dead or asleep from the start, or -1
	dead  bool
	seed  uint64 // decides the kind of one member, who runs each command, and whether there is a pause between them
}

func (r removals) String() string {
	return fmt.Sprintf("order%v-down%d-dead=%v-seed%d", r.order, r.down, r.dead, r.seed)
}

// allRemovals returns all orders for a team of a size. Each comes without a node that is down, and with the leader,
// another voter or a client dead or asleep.
func allRemovals(size int) (all []removals) {
	for _, order := range permutations(size) {
		all = append(all, removals{order, -1, false, uint64(len(all))})
		for _, down := range []int{0, 1, 3} {
			if down < size {
				n := uint64(len(all))
				all = append(all, removals{order, down, true, n}, removals{order, down, false, n + 1})
			}
		}
	}
	return all
}

func permutations(n int) (all [][]int) {
	if n == 0 {
		return [][]int{nil}
	}
	for _, p := range permutations(n - 1) {
		for at := range n {
			all = append(all, slices.Insert(slices.Clone(p), at, n-1))
		}
	}
	return all
}

func (r removals) run(t *testing.T) {
	random := rand.New(rand.NewPCG(r.seed, uint64(len(r.order))))
	tm := newTeam(t, len(r.order), []string{"desktop", "desktop", "laptop", "witness"}[random.IntN(4)])
	nodes, stopped := slices.Clone(tm.members), false
	if r.down >= 0 {
		tm.down = nodes[r.down]
		stopped = r.down == 0 && len(tm.down.d.Status().Voters) == 1
		if tm.down.asleep.Store(true); r.dead {
			tm.down.kill()
		}
	}
	for _, i := range r.order[:len(r.order)-1] {
		n, awake := nodes[i], tm.awake()
		if len(awake) == 1 && awake[0] == n {
			break
		}
		by := awake[random.IntN(len(awake))]
		tm.remove(n, by)
		when := fmt.Sprintf("after node %d has removed node %d", by.id[0], n.id[0])
		if stopped && n == tm.down {
			tm.takeOver(by)
			stopped = false
		}
		if !stopped && random.IntN(2) == 0 {
			tm.check(when)
		}
		if by == n && n.d.Status().NeedsTakeOver {
			t.Errorf("%s: it asks for a take-over", when)
		}
	}
	if stopped {
		return
	}
	tm.check("after all removals")
	tm.join("desktop")
	time.Sleep(usualSession + time.Second) // a lock that the table had lost would end meanwhile
	tm.check("after a new node has joined")
}

// takeOver takes over on a node, which must ask for it.
func (tm *team) takeOver(n *node) {
	tm.t.Helper()
	if !n.d.Status().NeedsTakeOver {
		tm.t.Errorf("the only voter is forgotten, but node %d does not ask for a take-over", n.id[0])
	}
	if err := n.d.TakeOver(); err != nil {
		tm.t.Fatal(err)
	}
	oneTable(tm.t, tm.awake()...)
	tm.takeLocks()
}

// runRemovals runs every nth of the ways to remove the members of a team.
func runRemovals(t *testing.T, size, nth int) {
	for i, r := range allRemovals(size) {
		if i%nth == 0 {
			t.Run(r.String(), func(t *testing.T) {
				t.Parallel()
				inBubble(t, r.run)
			})
		}
	}
}

// TestRemovalsKeepLocks removes members one by one, while each holds a lock.
func TestRemovalsKeepLocks(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for size, nth := range map[int]int{2: 1, 3: 3, 4: 29, 5: 211} {
		runRemovals(t, size, nth)
	}
}

func TestLocksSurviveRemovalsInManyOrders(t *testing.T) {
	level.E2E(t)
	t.Setenv("TMPDIR", "") // in simulated time a real disk shows nothing, and takes a minute
	level.InMemory()
	for size, nth := range map[int]int{3: 1, 4: 5, 5: 37} {
		runRemovals(t, size, nth)
	}
}

func TestLocksSurviveRemovalsInEveryOrder(t *testing.T) {
	level.Soak(t)
	runRemovals(t, 4, 1)
	runRemovals(t, 5, 1)
}

// TestAllVotersMayLeaveAtOnce has all three voters of five nodes leave at the same time.
func TestAllVotersMayLeaveAtOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		tm := newTeam(t, 5, "desktop")
		var wg sync.WaitGroup
		for _, n := range tm.awake()[:3] {
			wg.Go(func() { tm.remove(n, n) })
		}
		wg.Wait()
		tm.check("after the voters have left")
	})
}

// TestVoterMayBeRemovedWithoutRetiring drops a voter that was not retired, as a node of an earlier release or an
// offline one does.
func TestVoterMayBeRemovedWithoutRetiring(t *testing.T) {
	t.Parallel()
	for i := range 3 {
		inBubble(t, func(t *testing.T) {
			tm := newTeam(t, 3, "desktop")
			tm.drop(tm.members[i])
			time.Sleep(usualSession)
			tm.check(fmt.Sprint("without voter ", i))
		})
	}
}

// TestVoterIsRetiredThroughARelay forgets the only voter on a node that has no link to it.
func TestVoterIsRetiredThroughARelay(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		tm := newTeam(t, 2, "desktop")
		voter := tm.members[0]
		tm.down = voter // the new node is not connected to it
		tm.join("desktop")
		tm.down = nil
		distant := tm.members[2]
		until(t, "the third has a session", func() bool { s := distant.d.Status(); return s.Guaranteed && s.Through != locking.NodeID{} })
		tm.takeLock(distant)
		begun := time.Now()
		tm.remove(voter, distant)
		if took := time.Since(begun); took >= maxRetiring {
			t.Errorf("no confirmation within %v", took)
		}
		tm.check("without the voter")
	})
}

// TestSoleVoterThatLeavesAloneRequiresATakeOver has the only voter leave while the other node is dead.
func TestSoleVoterThatLeavesAloneRequiresATakeOver(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		tm := newTeam(t, 2, "desktop")
		voter := tm.members[0]
		tm.members[1].kill()
		tm.remove(voter, voter)
		if !voter.d.Status().NeedsTakeOver {
			t.Error("it does not say that the other needs a take-over")
		}
	})
}

// TestRemovalEndsLocks removes a member that holds a lock of its session and one that outlives it.
func TestRemovalEndsLocks(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		tm := newTeam(t, 3, "laptop")
		stays, stolen := tm.members[1], tm.members[2]
		trip := &locking.Acquire{Scopes: []locking.Scope{name("thesis")}, Mode: locking.Exclusive, Free: true, TTL: 7 * 24 * time.Hour}
		if _, err := stolen.d.Lock(t.Context(), trip); err != nil {
			t.Fatal(err)
		}
		tm.remove(stolen, stays)
		for _, s := range []locking.Scope{name("thesis"), stolen.ownName()} {
			if _, err := stays.lock(s, usualSession/4); err != nil {
				t.Errorf("lock %v after the removal of its holder: %v", s, err)
			}
		}
		tm.check("after the removal")
	})
}

// The laptop would otherwise give the vote to a node that is always on, or follow its table.
func TestAbstainingNodeNeverVotes(t *testing.T) {
	for range 6 { // the table with the smaller ID wins
		inBubble(t, func(t *testing.T) {
			id := locking.NodeID{2}
			laptop := &node{t: t, id: locking.NodeID{1}, dir: t.TempDir(), mobile: true, abstain: id}
			box := &node{t: t, id: id, dir: t.TempDir(), abstain: id}
			for _, n := range []*node{laptop, box} {
				n.run()
				oneTable(t, n)
			}
			connect(laptop, box)
			for range 3 {
				if leader := oneTable(t, laptop, box); leader != laptop || box.d.Status().Role == quorum.Voter {
					t.Fatalf("got the leader %v, want the laptop alone to vote", leader.id)
				}
				time.Sleep(restInterval)
			}
		})
	}
}
