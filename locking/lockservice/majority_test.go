package lockservice

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
)

// TestClientNamesTheMissingVoter has the one who votes go away from the other.
func TestClientNamesTheMissingVoter(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		cut := connect(a, b)
		leader, client := oneTable(t, a, b), a
		if leader == a {
			client = b
		}
		cut()
		until(t, "the client misses the leader", func() bool {
			return slices.Equal(client.d.Status().Keepers, []VoterState{{leader.id, false}})
		})
		connect(a, b)
		until(t, "it is there again", func() bool { return slices.Equal(client.d.Status().Keepers, []VoterState{{leader.id, true}}) })
	})
}

// TestWaitAcrossAnElectionNamesTheHolder elects a new leader while a node waits for a lock, which restarts its wait. In
// the end it learns the holder, and not that locks are unavailable.
func TestWaitAcrossAnElectionNamesTheHolder(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a := start(t, 1, t.TempDir())
		oneTable(t, a)
		l := a.mustLock(name("x"), 0)
		got := make(chan error)
		go func() {
			_, err := a.lock(name("x"), time.Second)
			got <- err
		}()
		until(t, "it waits", func() bool {
			claims, err := a.d.Claims(context.Background(), name("x"))
			return err == nil && len(claims) == 2
		})
		a.d.mu.Lock()
		a.d.server = locking.NewServer(a.d.table, a.d.now()+2*leaderTimeout) // as if the election were over only then
		a.d.mu.Unlock()
		var refused *RefusedError
		if err := <-got; !errors.As(err, &refused) || refused.Cause != locking.TimedOut || refused.Blocker == nil || refused.Blocker.Request != l.ID {
			t.Errorf("who has waited: got %v, want that it is taken", err)
		}
	})
}

// TestLocksSurviveTheLossOfOneOfThreeVoters kills the leader of three nodes: the other two go on, and so do locks that
// are bound to no session.
func TestLocksSurviveTheLossOfOneOfThreeVoters(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		var nodes []*node
		for i := range 3 {
			n := &node{t: t, id: locking.NodeID{byte(i + 1)}, dir: t.TempDir(), long: locking.MaxLength} // an election may take longer than a short session
			n.run()
			nodes = append(nodes, n)
		}
		for i := range nodes {
			connect(nodes[i], nodes[(i+1)%3])
		}
		leader := allVote(t, nodes...)
		var rest []*node
		for _, n := range nodes {
			if n != leader {
				rest = append(rest, n)
			}
		}
		if g := leader.d.Status().Generation; g > 2*uint64(len(nodes)) { // each table that another met raised it, and no more than that
			t.Errorf("three tables became one of generation %d", g)
		}
		l := rest[0].mustLock(name("x"), 0)
		leader.kill()
		oneTable(t, rest...)
		var refused *RefusedError
		if _, err := rest[1].lock(name("x"), 0); !errors.As(err, &refused) || refused.Reason != locking.Taken {
			t.Errorf("lock that is held: got %v, want that it is taken", err)
		}
		rest[0].unlock(l, name("x"))
		if next := rest[1].mustLock(name("x"), 10*time.Second); next.Grant.Token.Compare(l.Grant.Token) <= 0 {
			t.Errorf("token: got %v, want above %v", next.Grant.Token, l.Grant.Token)
		}
	})
}

// TestMessagesAreRelayedToTheLeader connects a node to the leader only through a third. It gets locks, recalls and
// listings like any other.
func TestMessagesAreRelayedToTheLeader(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b, c := start(t, 1, t.TempDir()), start(t, 2, t.TempDir()), start(t, 3, t.TempDir())
		connect(a, b)
		leader, between := oneTable(t, a, b), a
		if leader == a {
			between = b
		}
		connect(between, c)
		until(t, "the third has a session", func() bool {
			s := c.d.Status()
			return s.Guaranteed && s.Table == leader.d.Status().Table && s.Leads == (locking.NodeID{}) && s.Through == between.id
		})
		l := c.mustLock(name("x"), time.Second)
		var refused *RefusedError
		if _, err := leader.lock(name("x"), 0); !errors.As(err, &refused) || refused.Blocker == nil || refused.Blocker.Session.Node != c.id {
			t.Errorf("what the third holds: got %v, want that it is taken by that", err)
		}
		claims, err := c.d.Claims(t.Context(), name("x"))
		if err != nil || len(claims) != 1 || claims[0].Request != l.ID {
			t.Errorf("list: got %+v, %v", claims, err)
		}
		c.unlock(l, name("x"))
		leader.mustLock(name("x"), 10*time.Second)
		c.delegated(path("d/f"))
		leader.delegated(path("d/f"))
		c.delegated(path("d/f"))
	})
}

// chainOf adds nodes to the end of a chain, one at a time, and returns them with what cuts each from the one before.
func chainOf(t *testing.T, end *node, numbers ...byte) (nodes []*node, cuts []func()) {
	for _, number := range numbers {
		n := start(t, number, t.TempDir())
		nodes, cuts = append(nodes, n), append(cuts, connect(end, n))
		until(t, "the new end has a session", func() bool { s := n.d.Status(); return s.Guaranteed && s.Through == end.id })
		end = n
	}
	return nodes, cuts
}

func TestLocksWorkOverSeveralRelays(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		connect(a, b)
		leader, between := oneTable(t, a, b), a
		if leader == a {
			between = b
		}
		left, cuts := chainOf(t, between, 3, 4, 5)
		right, _ := chainOf(t, between, 6, 7, 8)
		far, other := left[2], right[2]

		l := far.mustLock(name("x"), time.Second)
		var refused *RefusedError
		if _, err := other.lock(name("x"), 0); !errors.As(err, &refused) || refused.Blocker == nil || refused.Blocker.Session.Node != far.id {
			t.Fatalf("got %v, want that the other end holds the lock", err)
		}
		claim, _, err := other.d.Claim(t.Context(), l.ID)
		if err != nil || claim == nil {
			t.Fatalf("got the claim %v, %v", claim, err)
		}
		far.d.mu.Lock()
		far.d.c.HandBack = func(context.Context, locking.RequestID) {
			time.Sleep(2 * backTimeout) // so the confirmations must arrive, too
			far.unlock(l, name("x"))
		}
		far.d.mu.Unlock()
		if !other.d.HandBack(t.Context(), claim) {
			t.Error("the holder was not asked to release its lock")
		}
		far.delegated(path("d/f"))
		other.delegated(path("d/f"))

		connect(far, other)
		cuts[0]()
		until(t, "a longer way", func() bool { return left[0].d.Status().Through == left[1].id })
		left[0].mustLock(name("y"), time.Second)

		connect(left[0], right[0]) // a cycle
		leader.kill()
		until(t, "no way is left", func() bool {
			return !slices.ContainsFunc(append(left, right...), func(n *node) bool { return n.d.Status().Through != locking.NodeID{} })
		})
	})
}

func TestRouteGrowsOnlyAfterAReview(t *testing.T) {
	at := func(hops uint8) *link {
		return &link{announced: memberState{TableState: quorum.TableState{Hops: hops}}}
	}
	var w leaderRoute
	for _, row := range []struct {
		review        bool
		carrier, want uint8
	}{{false, 3, 4}, {false, 2, 3}, {false, 3, 0}, {false, 2, 3}, {true, 5, 6}, {true, maxHops, 0}} {
		if row.review {
			w.limit = 0
		}
		if w.update(nil, at(row.carrier)); w.hops != row.want {
			t.Errorf("%+v: got %d hops", row, w.hops)
		}
	}
}

func TestSideWithoutMajorityGrantsNothing(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		cut := connect(a, b)
		leader := oneTable(t, a, b)
		cut()
		client := a
		if leader == a {
			client = b
		}
		if _, err := client.lock(name("x"), 0); !errors.Is(err, ErrNoLeader) {
			t.Errorf("lock without the voter: got %v, want %v", err, ErrNoLeader)
		}
		if _, err := client.d.Claims(context.Background(), name("")); !errors.Is(err, ErrNoLeader) {
			t.Errorf("list without the voter: got %v, want %v", err, ErrNoLeader)
		}
		leader.mustLock(name("x"), 0)
	})
}

// TestSurvivorTakesOverAndTheOtherFollows has the survivor of two carry on by hand; the other follows when it is back.
func TestSurvivorTakesOverAndTheOtherFollows(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		cut := connect(a, b)
		leader := oneTable(t, a, b)
		client := a
		if leader == a {
			client = b
		}
		l := leader.mustLock(name("x"), 0)
		cut()
		if err := client.d.TakeOver(); err != nil {
			t.Fatal(err)
		}
		oneTable(t, client)
		mine := client.mustLock(name("x"), 10*time.Second)
		if mine.Grant.Token.Generation <= l.Grant.Token.Generation {
			t.Errorf("generation: got %d, want above %d", mine.Grant.Token.Generation, l.Grant.Token.Generation)
		}
		connect(a, b)
		oneTable(t, a, b)
		if got := leader.d.Status().Leads; got != client.id {
			t.Errorf("leader: got %x, want the one that took over", got[:1])
		}
		select {
		case <-l.Ended.Done:
		case <-time.After(20 * time.Second):
			t.Error("the lock of the table that was given up is not lost")
		}
	})
}

// TestCheckOutIsKnownWithoutMajority restarts each node alone. It lists the check-out that is held until its time is
// over, and not the one that was released.
func TestCheckOutIsKnownWithoutMajority(t *testing.T) {
	t.Parallel()
	for _, size := range []int{2, 3} {
		inBubble(t, func(t *testing.T) {
			var nodes []*node
			for i := range size {
				n := start(t, byte(i+1), t.TempDir())
				for _, other := range nodes {
					connect(n, other)
				}
				nodes = append(nodes, n)
			}
			if oneTable(t, nodes...); size == 3 {
				allVote(t, nodes...)
			}
			checkOut := func(p string) *Lock {
				l, err := nodes[0].d.Lock(t.Context(), &locking.Acquire{Scopes: []locking.Scope{path(p)}, TTL: time.Hour, Free: true, Owner: locking.StampOwner(time.Now(), "ann")})
				if err != nil {
					t.Fatal(err)
				}
				return l
			}
			nodes[0].unlock(checkOut("released"), path("released"))
			checkOut("thesis")
			knows := func(n *node) bool {
				known := n.d.LastKnown()
				return len(known) == 1 && known[0].Scopes[0] == path("thesis")
			}
			for _, n := range nodes {
				until(t, "the check-out is known", func() bool { return knows(n) })
			}
			time.Sleep(2 * storePause) // in the bubble
			for _, n := range nodes {
				n.kill()
			}
			for _, n := range nodes {
				n.run()
				until(t, "the check-out is known after a restart", func() bool { return knows(n) })
			}
			time.Sleep(time.Hour)
			if known := nodes[1].d.LastKnown(); len(known) > 0 {
				t.Errorf("after its time: got %v, want none", known)
			}
		})
	}
}
