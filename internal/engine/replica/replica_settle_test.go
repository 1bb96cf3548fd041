package replica

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/safety"
	"resonate/internal/test/settle"
)

// settled waits until the nodes are connected with each other, have seen all that was done in their folders, have
// nothing left to do or to send, have equal roots and know it, and have committed all that. Peers that are not named do
// not count.
func settled(t testing.TB, nodes ...*node) {
	t.Helper()
	var all []settle.Node
	for _, n := range nodes {
		all = append(all, n.settling)
	}
	settle.Wait(t, all...)
}

// settledWith waits until the nodes have settled and cond returns "". Nodes that stay settled with another result are
// not slow, but wrong.
func settledWith(t testing.TB, nodes []*node, cond func() string) {
	t.Helper()
	eventually(t, safety.Mark+"settled as wanted", func() string {
		settled(t, nodes...)
		return cond()
	})
}

// sameFolders waits until the nodes have settled with equal folders, and returns what these hold.
func sameFolders(t testing.TB, nodes ...*node) (tr tree) {
	t.Helper()
	settledWith(t, nodes, func() string {
		tr = nodes[0].tree()
		return differing(tr, nodes[1:])
	})
	return tr
}

// holds waits until the nodes have settled, and each folder holds exactly the wanted tree.
func holds(t testing.TB, want tree, nodes ...*node) {
	t.Helper()
	settledWith(t, nodes, func() string { return differing(want, nodes) })
}

// differing returns how the folder of one of the nodes differs from a tree; "" if none does.
func differing(want tree, nodes []*node) string {
	for _, n := range nodes {
		if d := n.tree().diff(want); d != "" {
			return n.name + ": " + d
		}
	}
	return ""
}

// settling is the node as a settle.Node. It sees more than a user does: whether the index is up to date.
func (n *node) settling(ctx context.Context) (settle.State, error) {
	r := n.replica()
	if err := r.events.Flush(ctx); err != nil {
		return settle.State{}, fmt.Errorf("%s: %w", n.name, err)
	}
	s := settle.State{Name: n.name, ID: r.self.String(), Peers: make(map[string]bool)}
	commits := !n.hasHookAt("commit.") // else the test decides when there is a commit
	n.inLoop(func(r *Replica) {
		root := r.tree.Root().State
		s.Root = root.String()
		for id, p := range r.peers {
			s.Peers[id.String()] = p.Root == root && !p.Comparing() && !p.HasUnsent()
		}
		switch {
		case r.backlog.busy(unsettled) || r.paths.count(beingRead) > 0 || r.paths.count(changedHere) > 0:
			s.Busy = "scanning, publishing or receiving"
			for p := range r.backlog.pending(unsettled|unsent, nil) {
				s.Busy = fmt.Sprintf("%s: %v", p.path, r.planner.next(p.path, time.Now()))
				break
			}
		case commits && (r.catalog.Committing() || r.catalog.CommitScheduled() || r.catalog.DirtyCount() > 0):
			s.Busy = "committing"
			if r.catalog.CommitScheduled() {
				r.catalog.CommitAt(time.Now()) // nothing more will join the group
			}
		}
	})
	return s, nil
}

// hasHookAt reports whether the test has a function called at a label that begins with prefix.
func (n *node) hasHookAt(prefix string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for label, f := range n.at {
		if f != nil && strings.HasPrefix(string(label), prefix) {
			return true
		}
	}
	return false
}
