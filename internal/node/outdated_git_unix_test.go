//go:build unix

package node

import (
	"os"
	"testing"
)

// The folder has packed a ref that the old copy still has as a file.
func TestOutdatedRepositoryGetsThePackedRefs(t *testing.T) {
	t.Parallel()
	const head, ref, packed = "repo/.git/HEAD", "repo/.git/refs/heads/main", "repo/.git/packed-refs"
	old := map[string]string{head: "ref: refs/heads/main\n", ref: commit1 + "\n"}
	now := map[string]string{head: old[head], packed: commit2 + " refs/heads/main\n"}
	a, b, c := prepareMachine(t, "a", nil), newMachine(t, "b", nil), prepareMachine(t, "c", nil)
	for _, m := range []*testNode{a, c} {
		m.fill(old, 0o644, oldDate)
		m.start()
	}
	b.joins(a)
	settled(t, a, b)
	a.write(packed, now[packed])
	a.must(os.Remove(a.path(ref)))
	b.hasOnly(now)
	c.joins(a)
	c.hasOnly(now)
	settled(t, a, b, c)
	a.hasOnly(now)
}
