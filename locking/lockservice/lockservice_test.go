package lockservice

import (
	"context"
	"testing"
	"time"

	"resonate/locking"
)

func TestLoneNodeGrantsLocks(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a := start(t, 1, t.TempDir())
		oneTable(t, a)
		l := a.mustLock(name("x"), 0)
		if l.Grant.Token == (locking.Token{}) {
			t.Error("a grant without a token")
		}
		a.unlock(l, name("x"))
		if later := a.mustLock(name("x"), time.Second); later.Grant.Token.Compare(l.Grant.Token) <= 0 {
			t.Errorf("token of the later grant: %v, not above %v", later.Grant.Token, l.Grant.Token)
		}
	})
}

func TestWaiterGetsTheReleasedLock(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		connect(a, b)
		oneTable(t, a, b)
		l := a.mustLock(name("x"), 0)
		got := make(chan *Lock)
		go func() {
			l, err := b.lock(name("x"), 20*time.Second)
			if err != nil {
				t.Error(err)
			}
			got <- l
		}()
		until(t, "b waits", func() bool {
			claims, err := a.d.Claims(context.Background(), name("x"))
			return err == nil && len(claims) == 2 && !claims[1].Held
		})
		a.unlock(l, name("x"))
		if next := <-got; next.Grant.Token.Compare(l.Grant.Token) <= 0 {
			t.Errorf("token: got %v, want above %v", next.Grant.Token, l.Grant.Token)
		}
	})
}

func TestForcedUnlockFencesTheHolder(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		connect(a, b)
		oneTable(t, a, b)
		l := a.mustLock(name("x"), 0)
		claims, err := b.d.Claims(context.Background(), name("x"))
		if err != nil || len(claims) != 1 {
			t.Fatalf("claims: got %v and %v, want one", claims, err)
		}
		if err := b.d.Force(claims[0], "b"); err != nil {
			t.Fatal(err)
		}
		select {
		case <-l.Ended.Done:
		case <-time.After(20 * time.Second):
			t.Fatal("the holder is not notified")
		}
		if next := b.mustLock(name("x"), 10*time.Second); next.Grant.Token.Compare(l.Grant.Token) <= 0 {
			t.Errorf("token: got %v, want above %v", next.Grant.Token, l.Grant.Token)
		}
	})
}

// TestDeadHolderLosesItsLocks kills the node that holds a lock and does not lead.
func TestDeadHolderLosesItsLocks(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		cut := connect(a, b)
		leader := oneTable(t, a, b)
		other := a
		if leader == a {
			other = b
		}
		other.mustLock(name("x"), 0)
		cut()
		leader.mustLock(name("x"), 20*time.Second)
	})
}
