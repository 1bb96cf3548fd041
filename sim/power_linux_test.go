package sim

import "testing"

// TestModeChangedWhileThePowerIsOff has a user change a mode before the daemon runs again. The judge would let that be
// undone. No peer knows better, so it has to be published.
func TestModeChangedWhileThePowerIsOff(t *testing.T) {
	scenario(t, "node A\nnode B\nA: create a old\nagree\nB: power 1s\nB: chmod a 750\nagree", func(c *cluster) {
		if got := list(c.node("A").dir)["a"].mode.Perm(); got != 0o750 {
			t.Errorf("A has a with the mode %o, want 750", got)
		}
	})
}

// TestConflictWithASuspectMode has a peer's concurrent version meet a file of which only the mode is suspect. The
// content that was agreed is on no other disk, and has to become a conflict copy or keep the name.
func TestConflictWithASuspectMode(t *testing.T) {
	scenario(t, "node A\nnode B\nagree\nB: cut 3s\nB: create a mine\nsleep 1s\nA: create a theirs\nB: power 1s\n"+
		"B: chmod a 750", func(c *cluster) { c.play("expect a=theirs a.conflict=mine") })
}
