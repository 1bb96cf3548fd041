package lockservice

import (
	"context"
	"testing"
	"time"

	"resonate/locking"
)

// TestReleaseThroughAnotherNodeLeavesVersionsUnknown releases a lock through a node that does not know its holder's
// changes. The next holder must then ask all peers.
func TestReleaseThroughAnotherNodeLeavesVersionsUnknown(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		for _, n := range []*node{a, b} {
			n.left = func(scopes []locking.Scope) []locking.LastVersion {
				return []locking.LastVersion{{Scope: scopes[0], Version: "version of " + n.d.c.Host}}
			}
		}
		connect(a, b)
		oneTable(t, a, b)
		free := func(by *node) *locking.Grant {
			t.Helper()
			l, err := a.d.Lock(context.Background(), &locking.Acquire{Scopes: []locking.Scope{path("x")}, TTL: time.Minute, Free: true, Wait: time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := by.d.Free(context.Background(), l.ID, []locking.Scope{path("x")}); err != nil {
				t.Fatal(err)
			}
			return l.Grant
		}
		free(a)
		if g := free(b); g.Unknown || len(g.Left) != 1 || g.Left[0].Version != "version of a" {
			t.Errorf("after a lock that its holder let go: got %+v, want the version of a", g)
		}
		if g := free(a); !g.Unknown || len(g.Left) > 0 {
			t.Errorf("after one that another node let go: got %+v, want that nobody knows", g)
		}
	})
}
