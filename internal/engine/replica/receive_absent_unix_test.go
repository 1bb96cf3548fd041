//go:build unix

package replica

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"resonate/internal/test/level"
)

// TestConflictRelayedByANodeWithoutTheFileKeepsBothVersions has two nodes change a file at once, of which both hear by
// way of a third that does not have it on its disk, and then from each other: what one of them wrote is kept beside
// what the other did.
func TestConflictRelayedByANodeWithoutTheFileKeepsBothVersions(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	const name = "x:y"
	ignores := func(b *node) {
		b.start()
		if _, err := b.replica().Ignore(b.t.Context(), []string{name}); err != nil {
			b.t.Fatal(err)
		}
	}
	refuses := func(b *node) { // a disk that has no such names
		b.on("unstorable.probe", func() error { return syscall.EINVAL })
		b.start()
	}
	for _, row := range []struct {
		name        string
		begin       func(b *node)
		first, last string
	}{
		{"ignored, the winner last", ignores, "a", "c"}, {"ignored, the winner first", ignores, "c", "a"},
		{"unstorable, the winner last", refuses, "a", "c"}, {"unstorable, the winner first", refuses, "c", "a"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			base := tree{name: "1", "f": "f"}
			nodes := map[string]*node{"a": startNode(t, "a", base), "c": startNode(t, "c", nil)}
			a, b, c := nodes["a"], newNode(t, "b", nil), nodes["c"]
			row.begin(b)
			w := connect(a, c)
			holds(t, base, a, c)
			w.cut()
			a.write(name, "of a")
			a.age(name, time.Now().Add(-time.Hour))
			c.write(name, "of c")
			settled(t, a)
			settled(t, c)
			connect(nodes[row.first], b)
			until(t, "b has heard of one", func() bool { return b.entry(name).Live() })
			connect(nodes[row.last], b)
			until(t, "b has reported what it made of the two", func() (reported bool) {
				b.inLoop(func(r *Replica) {
					p := r.peers[c.replica().Node()]
					reported = len(r.peers) == 2 && r.paths.count(inbound) == 0 && r.tree.Get(name).Content == file("of c").Content &&
						p != nil && !p.Comparing() && p.Queued() == 0
				})
				return reported
			})
			until(t, "a has heard of it", func() (has bool) {
				a.inLoop(func(r *Replica) {
					has = len(r.at(name).incoming) > 0 || r.tree.Get(name).Content == file("of c").Content
				})
				return has
			})
			w.restore()
			eventually(t, "both are kept", func() string {
				for _, n := range []*node{a, c} {
					tr := n.tree()
					if copies := tr.copies(); tr[name] != "of c" || len(copies) != 1 || tr[copies[0]] != "of a" {
						return fmt.Sprintf("%s has %v", n.name, tr)
					}
				}
				return ""
			})
		})
	}
}
