package lockservice

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"resonate/locking"
)

// receivedEvents are the lock events that a node has received, one per line.
type receivedEvents struct {
	mu   sync.Mutex
	list []string
}

func (n *receivedEvents) add(h EventBatch) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if h.Gap {
		n.list = append(n.list, fmt.Sprint("gap, known: ", !h.Last.IsZero()))
	}
	for _, one := range h.News {
		what := "granted"
		switch {
		case one.Over:
			what = one.Cause.String() + one.By
		case h.Gap:
			what = "held"
		}
		n.list = append(n.list, fmt.Sprintf("%s %s %s", one.Claim.Host, one.Claim.Scopes[0].Path, what))
	}
}

func (n *receivedEvents) get() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.list)
}

func (n *receivedEvents) want(t *testing.T, want ...string) {
	t.Helper()
	end := time.Now().Add(time.Minute)
	for len(n.get()) < len(want) && time.Now().Before(end) {
		time.Sleep(5 * time.Millisecond)
	}
	if got := n.get(); !slices.Equal(got, want) {
		t.Errorf("news: got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (n *node) host() string { return string('a' + rune(n.id[0]) - 1) }

// startWithLongSessions starts nodes whose sessions outlast a busy machine.
func startWithLongSessions(t *testing.T, count int) (nodes []*node) {
	t.Helper()
	for i := range count {
		n := &node{t: t, id: locking.NodeID{byte(i + 1)}, dir: t.TempDir(), long: locking.MaxLength}
		n.run()
		nodes = append(nodes, n)
	}
	return nodes
}

// threeVoters starts three connected nodes with one table. All vote, and the first leads.
func threeVoters(t *testing.T) (leader, b, c *node) {
	t.Helper()
	nodes := startWithLongSessions(t, 3)
	for i, n := range nodes {
		connect(n, nodes[(i+1)%3])
	}
	leader = allVote(t, nodes...)
	nodes = slices.DeleteFunc(nodes, func(n *node) bool { return n == leader })
	return leader, nodes[0], nodes[1]
}

// TestAllSubscribersGetTheSameEvents listens on three nodes. All get all lock events in the same order, and none about
// delegations.
func TestAllSubscribersGetTheSameEvents(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b, c := threeVoters(t)
		nodes := []*node{a, b, c}
		a.mustLock(name("before"), 0)
		for _, n := range nodes {
			defer n.d.Listen(t.Context())()
		}
		a.ask(path("f"))
		a.d.EndUse(path("f"))
		l := a.mustLock(name("x"), 0)
		got := make(chan *Lock, 1)
		go func() { got <- b.mustLock(name("x"), time.Minute) }()
		until(t, "b waits", func() bool {
			claims, err := c.d.Claims(t.Context(), name("x"))
			return err == nil && len(claims) == 2
		})
		a.unlock(l, name("x"))
		<-got
		claims, err := c.d.Claims(t.Context(), name("x"))
		if err != nil || len(claims) != 1 {
			t.Fatalf("got %v, %v", claims, err)
		}
		if err := c.d.Force(claims[0], " by c"); err != nil {
			t.Fatal(err)
		}
		for _, n := range nodes {
			n.heard.want(t, a.host()+" x granted", a.host()+" x released", b.host()+" x granted", b.host()+" x forced by c")
		}
	})
}

// TestMissedEventsAreReported cuts off a node for a while, and stops the leader. The node gets all missed events in
// order from the next leader.
func TestMissedEventsAreReported(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		leader, b, c := threeVoters(t)
		defer c.d.Listen(t.Context())()
		b.unlock(b.mustLock(name("x"), 0), name("x"))
		heard := []string{b.host() + " x granted", b.host() + " x released"}
		c.heard.want(t, heard...)
		for _, cut := range c.cuts {
			cut()
		}
		b.unlock(b.mustLock(name("y"), 0), name("y"))
		b.mustLock(name("y"), time.Minute)
		until(t, "c has a line no more", func() bool { return c.d.Status().Leads == locking.NodeID{} })
		connect(b, c)
		leader.stop()
		<-leader.done
		c.mustLock(name("z"), time.Minute)
		heard = append(heard, b.host()+" y granted", b.host()+" y released", b.host()+" y granted", c.host()+" z granted")
		c.heard.want(t, heard...)
	})
}

// TestChangeOfTableIsReportedAsAGap listens on two nodes that then meet. The one that changes tables reports a gap, and
// the current locks.
func TestChangeOfTableIsReportedAsAGap(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		nodes := startWithLongSessions(t, 2)
		for _, n := range nodes {
			oneTable(t, n)
			defer n.d.Listen(t.Context())()
			free := &locking.Acquire{Scopes: []locking.Scope{name("of " + n.host())}, TTL: time.Hour, Free: true}
			if _, err := n.d.Lock(t.Context(), free); err != nil {
				t.Fatal(err)
			}
			n.heard.want(t, n.host()+" of "+n.host()+" granted")
		}
		connect(nodes[0], nodes[1])
		until(t, "one hears of a gap", func() bool { return len(nodes[0].heard.get())+len(nodes[1].heard.get()) == 4 })
		came, stayed := nodes[0], nodes[1]
		if len(stayed.heard.get()) > 1 {
			came, stayed = stayed, came
		}
		a, b := came.host(), stayed.host()
		came.heard.want(t, a+" of "+a+" granted", "gap, known: true", b+" of "+b+" held")
	})
}

// TestListenReturnsWithoutALeader listens while locks are unavailable. The call soon continues, so other events still
// flow.
func TestListenReturnsWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, begun := &Service{ctx: t.Context()}, time.Now()
		d.Listen(t.Context())()
		if took := time.Since(begun); took != leaderlessWait {
			t.Errorf("it took %v, want %v", took, leaderlessWait)
		}
	})
}
