package lockservice

import (
	"context"
	"errors"
	"testing"

	"resonate/locking"
)

func TestTwoTablesBecomeOne(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		oneTable(t, a)
		oneTable(t, b)
		before := max(a.d.Status().Generation, b.d.Status().Generation)
		connect(a, b)
		oneTable(t, a, b)
		l := a.mustLock(name("x"), 0)
		if g := l.Grant.Token.Generation; g <= before {
			t.Errorf("generation %d, want above that of both tables, %d", g, before)
		}
		var refused *RefusedError
		if _, err := b.lock(name("x"), 0); !errors.As(err, &refused) || refused.Reason != locking.Taken {
			t.Errorf("lock held elsewhere: got %v, want that it is taken", err)
		} else if refused.Blocker == nil || refused.Blocker.Host != "a" {
			t.Errorf("who has it: got %+v, want a", refused.Blocker)
		}
		claims, err := b.d.Claims(context.Background(), name(""))
		if err != nil || len(claims) != 1 || claims[0].Request != l.ID || claims[0].Host != "a" {
			t.Errorf("list: got %+v and %v, want the lock of a", claims, err)
		}
	})
}

// TestNodeOpensASessionAtOnceInANewTable has a node with a long session come to another table: it has locks there long
// before it would have said that it is alive.
func TestNodeOpensASessionAtOnceInANewTable(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := &node{t: t, id: locking.NodeID{1}, dir: t.TempDir(), long: locking.MaxLength}, &node{t: t, id: locking.NodeID{2}, dir: t.TempDir(), long: locking.MaxLength}
		for _, n := range []*node{a, b} {
			n.run()
			oneTable(t, n)
		}
		connect(a, b)
		until(t, "one table", func() bool { return a.d.Status().Table == b.d.Status().Table })
		oneTable(t, a, b)
		for i, n := range []*node{a, b} {
			n.mustLock(name(string(rune('x'+i))), 0)
		}
	})
}
