package lockservice

import (
	"context"
	"errors"
	"testing"
	"time"

	"resonate/locking"
)

// releaseAll has a node release all its locks, and checks that this is quick.
func (n *node) releaseAll() {
	n.t.Helper()
	begun := time.Now()
	n.d.ReleaseAll()
	if took := time.Since(begun); took > 20*time.Second { // a session lasts longer
		n.t.Errorf("let go after %v, want it after about a second at most", took)
	}
}

// TestReleaseAllFreesLocksAtOnce ends a node that holds a lock, waits for another, and has a delegation.
func TestReleaseAllFreesLocksAtOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		connect(a, b)
		leader := oneTable(t, a, b)
		other := a
		if leader == a {
			other = b
		}
		other.left = func(scopes []locking.Scope) (out []locking.LastVersion) {
			for _, s := range scopes {
				out = append(out, locking.LastVersion{Scope: s, Version: "version 7"})
			}
			return out
		}
		held := other.mustLock(name("x"), 0)
		leaders := leader.mustLock(name("y"), 0)
		other.ask(path("docs/x"))
		other.d.EndUse(path("docs/x"))
		waiting := make(chan error, 1)
		go func() {
			_, err := other.lock(name("y"), time.Minute)
			waiting <- err
		}()
		until(t, "it waits", func() bool {
			claims, err := leader.d.Claims(context.Background(), name("y"))
			return err == nil && len(claims) == 2
		})
		other.releaseAll()
		if err := <-waiting; !errors.Is(err, ErrEnded) {
			t.Errorf("who waits: got %v, want %v", err, ErrEnded)
		}
		select {
		case <-held.Ended.Done:
		default:
			t.Error("who holds a lock is not notified that it has ended")
		}
		leader.mustLock(name("x"), 0)
		if g := leader.ask(path("docs/z")); len(g.Left) == 0 || g.Left[0].Version != "version 7" {
			t.Errorf("left behind: got %+v, want version 7", g.Left)
		}
		claims, err := leader.d.Claims(context.Background(), name("y"))
		if err != nil || len(claims) != 1 || claims[0].Request != leaders.ID {
			t.Errorf("after the end of who waits: got %+v and %v, want the leader's lock alone", claims, err)
		}
		if _, err := other.lock(name("z"), 0); !errors.Is(err, ErrEnded) {
			t.Errorf("lock after that: got %v, want %v", err, ErrEnded)
		}
		if _, ok := other.d.Use(path("docs/x")); ok {
			t.Error("a use of what was let go")
		}
	})
}

// TestReleaseAllWaitsForUses releases all locks while one is in use. The node briefly waits for that.
func TestReleaseAllWaitsForUses(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		connect(a, b)
		oneTable(t, a, b)
		g := a.ask(path("docs/x"))
		gone, begun := make(chan struct{}), time.Now()
		go func() {
			defer close(gone)
			a.d.ReleaseAll()
		}()
		until(t, "nothing is asked for any more", func() bool { _, err := a.lock(name("y"), 0); return errors.Is(err, ErrEnded) })
		if !a.d.Check(path("docs/x"), g.Token) && time.Since(begun) < useEndTimeout {
			t.Error("what is in use was let go")
		}
		a.d.EndUse(path("docs/x"))
		<-gone
		if a.d.Check(path("docs/x"), g.Token) {
			t.Error("it is held still")
		}
		b.ask(path("docs/x"))
	})
}

// TestReleaseAllTransfersTheLeadership has the leader of three release everything without exiting. Another node becomes
// the leader.
func TestReleaseAllTransfersTheLeadership(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		nodes := []*node{start(t, 1, t.TempDir()), start(t, 2, t.TempDir()), start(t, 3, t.TempDir())}
		for i := range nodes {
			connect(nodes[i], nodes[(i+1)%3])
		}
		leader := allVote(t, nodes...)
		leader.mustLock(name("x"), 0)
		leader.releaseAll()
		if s := leader.d.Status(); s.Leading {
			t.Error("it leads still")
		}
		for _, n := range nodes {
			if n != leader {
				l := n.mustLock(name("x"), 0)
				n.unlock(l, name("x"))
				until(t, "it is unlocked", func() bool {
					claims, err := n.d.Claims(context.Background(), name("x"))
					return err == nil && len(claims) == 0
				})
			}
		}
	})
}

// TestHolderIsNotifiedAfterARepeatedRequest has a client ask again for a lock that it holds, and hang up at once. The
// first request must still learn when the lock ends.
func TestHolderIsNotifiedAfterARepeatedRequest(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a := start(t, 1, t.TempDir())
		oneTable(t, a)
		ask := func(ctx context.Context) (*Lock, error) {
			return a.d.Lock(ctx, &locking.Acquire{Request: locking.RequestID{7}, Scopes: []locking.Scope{name("x")}, Wait: time.Minute})
		}
		held, err := ask(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		gone, hangUp := context.WithCancel(t.Context())
		hangUp()
		for err == nil { // the answer and the end of the context are both at hand
			_, err = ask(gone)
		}
		a.releaseAll()
		select {
		case <-held.Ended.Done:
		default:
			t.Error("the holder is not notified that the lock has ended")
		}
	})
}

// A client that is refused by a stopping node asks again through another one, with the same ID. The first node must not
// end that lock.
func TestStopLeavesANamedRequestAlone(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		connect(a, b)
		if oneTable(t, a, b) == b {
			a, b = b, a
		}
		request := func() *locking.Acquire {
			return &locking.Acquire{Request: locking.RequestID{7}, Scopes: []locking.Scope{name("x")}, Free: true, TTL: time.Hour}
		}
		held, err := a.d.Lock(t.Context(), request())
		if err != nil {
			t.Fatal(err)
		}
		b.d.mu.Lock() // as if b's own request were on its way
		id, _ := b.d.holder.Lock(b.d.now(), request())
		b.d.holder.Tick(b.d.now())
		b.d.waiters[id] = &waiter{callerChoseID: true}
		b.d.mu.Unlock()
		b.d.ReleaseAll()
		if claim, _, err := a.d.Claim(t.Context(), held.ID); err != nil || claim == nil || !claim.Held {
			t.Errorf("after the other node has stopped, the lock is %+v (%v), want it held", claim, err)
		}
	})
}
