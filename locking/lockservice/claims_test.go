package lockservice

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"resonate/locking"
)

// TestExplicitLocksAreListedDespiteManyDelegations gives a node more delegations, or more paths in them, than fit in
// one response. A later explicit lock is still listed, by the leader and by others.
func TestExplicitLocksAreListedDespiteManyDelegations(t *testing.T) {
	t.Parallel()
	for what, row := range map[string]struct{ claims, paths int }{"many claims": {maxListed + 10, 1}, "many paths": {20, 1000}} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(t *testing.T) {
				a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
				connect(a, b)
				leader := oneTable(t, a, b)
				other := &locking.Open{Request: locking.RequestID{1}, Node: locking.NodeID{3}, Host: "c", Length: time.Minute}
				propose(leader, other)
				for i := range row.claims {
					c := &locking.Acquire{Session: locking.Session{Node: other.Node, Epoch: 1}, Delegation: true}
					binary.BigEndian.PutUint64(c.Request[8:], uint64(i+1))
					for j := range row.paths {
						c.Scopes = append(c.Scopes, path(fmt.Sprintf("%s/%05d/%05d", strings.Repeat("d", 80), i, j)))
					}
					propose(leader, c)
				}
				a.mustLock(path("mine"), time.Minute)
				for _, n := range []*node{a, b} {
					claims, err := n.d.Claims(t.Context(), locking.Scope{Kind: locking.Tree})
					if err != nil {
						t.Fatal(err)
					}
					found := false
					for _, c := range claims {
						found = found || c.Held && !c.Delegation && c.Scopes[0] == path("mine")
					}
					if !found {
						t.Errorf("node %d: it is not among the %d that are listed", n.id[0], len(claims))
					}
				}
			})
		})
	}
}

// propose commits a command.
func propose(leader *node, c locking.Command) {
	leader.t.Helper()
	b, err := locking.Encode(c)
	if err != nil {
		leader.t.Fatal(err)
	}
	_, reply, err := leader.d.quorum.Propose(leader.t.Context(), b)
	if err != nil {
		leader.t.Fatal(err)
	}
	if r, err := locking.DecodeResult(reply); err != nil || r.Status == locking.Denied {
		leader.t.Fatalf("%T: got %+v, %v", c, r, err)
	}
}
