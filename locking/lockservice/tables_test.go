package lockservice

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
)

// TestStaleStatusDoesNotHideTheLeadership has many goroutines read the table's status during an election. A stale
// status must not overwrite the final one, which no later change would correct.
func TestStaleStatusDoesNotHideTheLeadership(t *testing.T) {
	t.Parallel()
	for range 8 {
		n := start(t, 1, t.TempDir())
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				for !n.d.quorum.Status().Leading && n.d.ctx.Err() == nil {
					n.d.statusChanged()
				}
			})
		}
		wg.Wait()
		until(t, "the node has locks", func() bool { s := n.d.Status(); return s.Leads == n.id && s.Guaranteed })
		n.kill()
	}
}

// TestATableThatIsGivenUpGrantsNothing has a node meet two others, of which the table of one comes before its own.
func TestATableThatIsGivenUpGrantsNothing(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := start(t, 1, t.TempDir())
		until(t, "the node has locks", func() bool { return n.d.Guaranteed() })
		own := n.d.quorum.TableState()
		for _, row := range []struct {
			name       string
			theirs     quorum.TableState
			guaranteed bool
		}{
			{"later", quorum.TableState{Node: "x", Table: quorum.TableID{0xff}, Generation: own.Generation - 1}, true},
			{"before", quorum.TableState{Node: "x", Table: quorum.TableID{0xff}, Generation: own.Generation + 1}, false},
			{"the same", quorum.TableState{Node: "x", Table: own.Table, Generation: own.Generation + 1}, true},
		} {
			id := locking.NodeID{2}
			n.d.mu.Lock()
			n.d.links[id] = &link{id: id, out: make(chan []byte, 16), announced: memberState{TableState: row.theirs}}
			n.d.mu.Unlock()
			if got := n.d.Guaranteed(); got != row.guaranteed {
				t.Errorf("the other's table comes %s: sure is %v, want %v", row.name, got, row.guaranteed)
			}
			n.d.mu.Lock()
			delete(n.d.links, id)
			n.d.mu.Unlock()
		}
	})
}

// TestAnnouncementBeforeTheLinkIsKept delivers a member's state before the link to it exists.
func TestAnnouncementBeforeTheLinkIsKept(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := start(t, 1, t.TempDir())
		until(t, "the node has locks", func() bool { return n.d.Guaranteed() })
		theirs := n.d.quorum.TableState()
		id := locking.NodeID{2}
		theirs.Node, theirs.Table, theirs.Shared = nameOf(id), quorum.TableID{0xff}, true
		if err := n.d.handleMemberState(id, append([]byte{0}, theirs.Encode()...)); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		wg.Go(func() {
			n.d.ServePeer(ctx, id, func(context.Context, Kind) (io.ReadWriteCloser, error) { return nil, errors.New("not now") })
		})
		until(t, "the line to it knows", func() bool {
			n.d.mu.Lock()
			defer n.d.mu.Unlock()
			l := n.d.links[id]
			return l != nil && l.announced.Table == theirs.Table
		})
	})
}

// TestFirstRequestIsAnsweredOnceTheTableIsShared has another node ask the leader of a table that nobody else has used:
// once, and it is answered when it is written down that others use the table.
func TestFirstRequestIsAnsweredOnceTheTableIsShared(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := start(t, 1, t.TempDir())
		until(t, "the node has locks", func() bool { return n.d.Guaranteed() })
		id := locking.NodeID{2}
		l := &link{id: id, out: make(chan []byte, maxOut)}
		n.d.mu.Lock()
		n.d.links[id] = l
		n.d.mu.Unlock()
		command, err := locking.Encode(&locking.Open{Request: locking.RequestID{1}, Node: id, Host: "b", Length: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		if err := n.d.handleMessage(id, locking.EncodeMessage(&locking.Request{Number: 1, Command: command})); err != nil {
			t.Fatal(err)
		}
		deadline := time.After(time.Minute)
		for {
			select {
			case f := <-l.out: // length and kind come first
				if f[4] == frameMessage {
					return
				}
			case <-deadline:
				t.Fatal("no answer")
			}
		}
	})
}

// TestAVoterThatIsAwayForLongIsReplaced has a fourth node take the place of a voter that ended long ago. When that one
// is back, it has locks without a vote.
func TestAVoterThatIsAwayForLongIsReplaced(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		var nodes []*node
		for i := range 4 {
			nodes = append(nodes, start(t, byte(i+1), t.TempDir()))
		}
		for i, n := range nodes {
			for _, other := range nodes[:i] {
				connect(n, other)
			}
		}
		var leader *node
		until(t, "three of the four vote", func() bool {
			leader = oneTable(t, nodes...)
			return len(leader.d.Status().Voters) == 3
		})
		votes := func(n *node) bool { return slices.Contains(leader.d.Status().Voters, nameOf(n.id)) }
		away := nodes[slices.IndexFunc(nodes, func(n *node) bool { return n != leader && votes(n) })]
		client := nodes[slices.IndexFunc(nodes, func(n *node) bool { return !votes(n) })]
		away.kill()
		rest := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n == away })
		time.Sleep(90 * time.Second) // how long the leader waits for a voter
		until(t, "the fourth votes in its place", func() bool {
			leader = oneTable(t, rest...)
			return votes(client) && !votes(away) && len(leader.d.Status().Voters) == 3
		})
		table := leader.d.Status().Table
		away.run()
		for _, other := range rest {
			connect(away, other)
		}
		until(t, "who is back has locks, without a vote", func() bool { s := away.d.Status(); return s.Role == quorum.Client && s.Guaranteed })
		if got := away.d.Status().Table; got != table {
			t.Errorf("the table is %s, want %s as before", got, table)
		}
		away.unlock(away.mustLock(name("x"), time.Minute), name("x"))
	})
}
