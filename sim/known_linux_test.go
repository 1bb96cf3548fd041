package sim

import (
	"path"
	"slices"
	"testing"

	"resonate/folder"
)

// The product has faults that are known and not mended. The judge passes over them, unless the cluster is "strict".
// Each has a function here, and a script in testdata/known.

// moveHasMet tells whether a move has met another user's change in this round. A moved entry keeps the stamp of its
// content, so the other version may seem to have seen it. Then one of the two goes to the history, and not to a copy.
func (c *cluster) moveHasMet() bool {
	contested := c.ledger.contested()
	return !c.strict && slices.ContainsFunc(c.ledger.deeds, func(d *deed) bool {
		return len(d.paths) > 1 && contested(d.paths[1])
	})
}

// swapHasMet tells whether a user has acted twice in the instant of one swap. The daemon puts one outcome back at the
// path. The other goes to the history, and not to a copy.
func (c *cluster) swapHasMet(wrote *deed) bool { return !c.strict && wrote.inSwap }

// noteSwappedOut marks a deed that is done while the daemon has the outcome of an earlier one of that user out of its
// place. It marks the deeds that wrote those lines, too.
func (l *ledger) noteSwappedOut(d *deed) {
	again := slices.ContainsFunc(l.deeds, func(e *deed) bool {
		return e.node == d.node && l.meet(d, e) && d.at.Sub(e.at) <= swapTime
	})
	for line := range list(path.Join(d.node.dir, folder.TmpDir)).lines() {
		if wrote := l.owed[line]; again || wrote != nil && wrote.node == d.node {
			if d.inSwap = true; wrote != nil {
				wrote.inSwap = true
			}
		}
	}
}

// swapTime is how long a daemon may take for a swap and its undoing: it pauses at most twice.
const swapTime = 2 * callsInRow * callTime

// TestKnownFaults fails when a known fault is mended. Then its script moves up to testdata, and its function goes.
func TestKnownFaults(t *testing.T) {
	eachScript(t, "testdata/known/*.txt", func(t *testing.T, s script) {
		for end := s.Seed + scriptSeeds; s.Seed < end; s.Seed++ {
			if faults := (order{Script: s}).run(t).Faults; len(faults) > 0 && faults[0].Kind != "script" {
				return
			}
		}
		t.Error("the judge finds no fault")
	})
}
