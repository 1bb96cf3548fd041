package lockservice

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"resonate/internal/test/level"
	"resonate/locking"
)

func TestMain(m *testing.M) {
	level.Parallel(6)
	level.InMemory()
	goleak.VerifyTestMain(m)
}

// inBubble runs a test in simulated time. That time stops with the test, so the last timers of Raft must run out first.
func inBubble(t *testing.T, test func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		test(t)
	})
}

// A node is a lock service of a test, and what runs it.
type node struct {
	t      *testing.T
	id     locking.NodeID
	dir    string
	d      *Service
	long   time.Duration // of its session; 0: 3 s
	mobile bool
	left   func(scopes []locking.Scope) []locking.LastVersion
	stop   context.CancelFunc
	seen   notes
	heard  receivedEvents
	done   chan struct{}
	cuts   []func()

	witness bool
	members func() []locking.NodeID
	abstain locking.NodeID // the member that never votes
	asleep  atomic.Bool    // its lines stay, but carry nothing
}

// testClock replaces the kernel's time since boot, which synctest does not simulate.
func testClock() (time.Duration, error) { return time.Duration(time.Now().UnixNano()), nil }

// start runs the lock service of the node with that number, on the state in dir.
func start(t *testing.T, number byte, dir string) *node {
	t.Helper()
	n := &node{t: t, id: locking.NodeID{number}, dir: dir}
	n.run()
	return n
}

func (n *node) run() {
	n.t.Helper()
	d, err := Open(Config{
		Dir: n.dir, Node: n.id, Host: string('a' + rune(n.id[0]) - 1), Session: cmp.Or(n.long, 3*time.Second), Log: slog.New(slog.DiscardHandler),
		Note: n.seen.add, OnEvents: n.heard.add, Mobile: n.mobile, Witness: n.witness, Members: n.members, Clock: testClock,
		Abstains: func(id locking.NodeID) bool { return id == n.abstain },
		Leave: func(scopes []locking.Scope) []locking.LastVersion {
			if n.left == nil {
				return nil
			}
			return n.left(scopes)
		},
	})
	if err != nil {
		n.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	n.d, n.stop, n.done = d, stop, make(chan struct{})
	go func() {
		defer close(n.done)
		if err := d.Run(ctx); err != nil {
			n.t.Error(err)
		}
	}()
	n.t.Cleanup(n.kill)
}

// kill ends the node and its sessions.
func (n *node) kill() {
	n.stop()
	<-n.done
	for _, cut := range n.cuts {
		cut()
	}
}

// connect lays a session between two nodes, and returns what cuts it.
func connect(a, b *node) (cut func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	to := func(from, to *node) Opener {
		return func(_ context.Context, kind Kind) (io.ReadWriteCloser, error) {
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			local, remote := net.Pipe()
			wg.Go(func() {
				if to.d.Accept(ctx, from.id, kind, wire{remote, from, to}) != nil {
					remote.Close()
				}
			})
			context.AfterFunc(ctx, func() { local.Close(); remote.Close() })
			return wire{local, from, to}, nil
		}
	}
	wg.Go(func() { a.d.ServePeer(ctx, b.id, to(a, b)) })
	wg.Go(func() { b.d.ServePeer(ctx, a.id, to(b, a)) })
	cut = func() { cancel(); wg.Wait() }
	a.cuts, b.cuts = append(a.cuts, cut), append(b.cuts, cut)
	return cut
}

// A wire is one end of a stream between two nodes.
type wire struct {
	net.Conn
	a, b *node
}

func (w wire) Write(p []byte) (int, error) {
	if w.a.asleep.Load() || w.b.asleep.Load() {
		return len(p), nil
	}
	return w.Conn.Write(p)
}

// until waits for a condition.
func until(t *testing.T, what string, cond func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !cond(); {
		if time.Now().After(end) {
			t.Fatalf("not within a minute: %s", what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// allVote is oneTable, once each node knows that all vote. A voter refuses its vote to one that it does not know yet.
func allVote(t *testing.T, nodes ...*node) (leader *node) {
	t.Helper()
	until(t, "all vote", func() bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool { return len(n.d.Status().Voters) != len(nodes) })
	})
	return oneTable(t, nodes...)
}

// oneTable waits until all nodes have the same table, with a leader, and a session in it.
func oneTable(t *testing.T, nodes ...*node) (leader *node) {
	t.Helper()
	until(t, "one table", func() bool {
		first := nodes[0].d.Status()
		for _, n := range nodes {
			s := n.d.Status()
			if s.Table != first.Table || !s.Guaranteed || s.Leads == (locking.NodeID{}) || s.Leads != first.Leads {
				return false
			}
		}
		at := slices.IndexFunc(nodes, func(n *node) bool { return n.id == first.Leads })
		if at >= 0 {
			leader = nodes[at]
		}
		return at >= 0
	})
	return leader
}

func name(s string) locking.Scope { return locking.Scope{Kind: locking.Name, Path: s} }
func path(s string) locking.Scope { return locking.Scope{Kind: locking.OnePath, Path: s} }

func (n *node) lock(s locking.Scope, wait time.Duration) (*Lock, error) {
	return n.d.Lock(context.Background(), &locking.Acquire{Scopes: []locking.Scope{s}, Wait: wait})
}

func (n *node) mustLock(s locking.Scope, wait time.Duration) *Lock {
	n.t.Helper()
	l, err := n.lock(s, wait)
	if err != nil {
		n.t.Fatalf("lock %v: %v", s, err)
	}
	return l
}

func (n *node) unlock(l *Lock, s locking.Scope) {
	n.t.Helper()
	if err := n.d.Unlock(l.ID, []locking.Scope{s}); err != nil {
		n.t.Fatal(err)
	}
}
