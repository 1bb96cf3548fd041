package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"resonate/internal/test/level"
)

// powerSeeds is how many seeds a test of a power cut is run with: the seed decides what the disk loses.
const powerSeeds = 24

// afterPowerCuts plays lines that end with a power cut, once for each seed. check names the case that it has met. Each
// of the wanted cases must occur.
func afterPowerCuts(t *testing.T, lines string, wanted []string, check func(*cluster) string) {
	met := make(map[string]bool)
	for seed := 1; seed <= powerSeeds && !t.Failed(); seed++ {
		scenario(t, fmt.Sprintf("seed %d\n%s", seed, lines), func(c *cluster) { met[check(c)] = true })
	}
	for _, name := range wanted {
		if !met[name] && !t.Failed() {
			t.Errorf("no seed has led to the case %q, only to %q", name, slices.Sorted(maps.Keys(met)))
		}
	}
}

// TestReceiverLosesPower cuts the power at each step of a receiver. It has whole files only, and no conflict follows.
func TestReceiverLosesPower(t *testing.T) {
	level.E2E(t)
	for _, work := range []string{"A: save a new", "A: save a new long", "A: mkdir d\nA: create d/a x\nA: create d/b y long"} {
		for _, point := range []string{"flush", "apply.swap +1", "build.land +1", "commit."} {
			lines := "node A\nnode B\nA: create a old\nagree\nB at " + point + ": power 1s\n" + work + "\nsleep 500ms"
			for seed := range 4 {
				scenario(t, fmt.Sprintf("seed %d\n%s", seed, lines), func(c *cluster) {
					for path, f := range list(c.node("B").dir) {
						if _, whole := parseText(f.content); f.mode.IsRegular() && !whole {
							t.Errorf("cut at %s: B has %v at %s", point, f, path)
						}
					}
					c.agree()
				})
			}
		}
	}
}

// TestLostSave cuts the power when a peer has a save that the disk has not.
func TestLostSave(t *testing.T) {
	level.E2E(t)
	const lines = "node A\nnode B\nA: create a old\nagree\nA: save a new\nsleep 30ms\nA: power 1s"
	afterPowerCuts(t, lines, []string{"old", "new", "debris"}, func(c *cluster) string {
		found := list(c.node("A").dir)
		has := found["a"].summary()
		c.agree()
		got := summaries(list(c.node("B").dir))
		switch {
		case has == "old" && got["a"] == "old" && got["a.conflict"] == "new":
		case has == "new" && got["a"] == "new" && len(got) == 1:
		case strings.Trim(found["a"].content, "\x00") == "" && got["a"] == "new" && len(got) == 1:
			has = "debris"
		default:
			t.Errorf("the disk had %s, and the folders have %v", has, got)
		}
		if has != "new" && len(c.node("A").status().Recovered) == 0 {
			t.Errorf("the disk had %s, and the status does not report it", has)
		}
		return has
	})
}

// TestEditOverALostSave has the user edit the older file while no peer is connected. The edit has not seen the save,
// which reaches the other nodes by way of a third one.
func TestEditOverALostSave(t *testing.T) {
	level.E2E(t)
	const lines = "node A\nnode B\nnode C\nA: create a old\nagree\nB: cut 5s\nA: save a new\nsleep 30ms\nC: stop 10s\nA: power 1s"
	afterPowerCuts(t, lines, []string{"old"}, func(c *cluster) string {
		has := list(c.node("A").dir)["a"].summary()
		if has == "old" {
			c.play("A: edit a later 0", "agree")
			if got := summaries(list(c.node("B").dir)); got["a"] != "later+old" || got["a.conflict"] != "new" {
				t.Errorf("got %v, want the edit at its name, and the lost save beside it", got)
			}
		}
		return has
	})
}

// TestMoveOverALostSave has the user rename the older file before the daemon runs again. The save must stay.
func TestMoveOverALostSave(t *testing.T) {
	level.E2E(t)
	const lines = "node A\nnode B\nA: create a old\nagree\nA: save a new\nsleep 30ms\nA: power 1s"
	afterPowerCuts(t, lines, []string{"old"}, func(c *cluster) string {
		has := list(c.node("A").dir)["a"].summary()
		if has == "old" {
			c.play("A: move a b", "agree")
			if got := summaries(list(c.node("B").dir)); got["b"] != "old" || got["a.conflict"] != "new" {
				t.Errorf("got %v, want the old file at its new name, and the lost save as a copy", got)
			}
		}
		return has
	})
}

// TestFileThatOnlyAPeerHas cuts the power when a peer has a new file that the disk has not. It gets its name again if
// the disk has lost it. It must not if it was deleted, as the journal of a database is.
func TestFileThatOnlyAPeerHas(t *testing.T) {
	level.E2E(t)
	const lines = "node A\nnode B\nA: create db old\nagree\nsleep 1s\nB: create other x\nagree\nA: mkdir d\nagree\nsleep 1s\n" +
		"B: create third y\nagree\nA: create d/log new\nsleep 30ms\n"
	for deletion, want := range map[string]string{"": "d/log", "A: remove d/log\n": "d/log.conflict"} {
		afterPowerCuts(t, lines+"A: stall 1s\n"+deletion, []string{"checked"}, func(c *cluster) string {
			a := c.node("A")
			if deletion != "" {
				a.disk.Sync()
			}
			if c.play("A: power 1s"); list(a.dir)["d/log"] != (file{}) {
				return "the disk has it"
			}
			c.agree()
			if got := summaries(list(a.dir)); got[want] != "new" || got["d/log"] == got["d/log.conflict"] {
				t.Errorf("got %v, want the file at %s alone", got, want)
			}
			return "checked"
		})
	}
}

// TestModeChangedWhileThePowerIsOff has a user change a mode before the daemon runs again.
func TestModeChangedWhileThePowerIsOff(t *testing.T) {
	scenario(t, "node A\nnode B\nA: create a old\nagree\nB: power 1s\nB: chmod a 750\nagree", func(c *cluster) {
		if got := list(c.node("A").dir)["a"].mode.Perm(); got != 0o750 {
			t.Errorf("A has a with the mode %o, want 750", got)
		}
	})
}

// TestConflictAfterAPowerCut has a peer's concurrent version meet a file that is on no other disk.
func TestConflictAfterAPowerCut(t *testing.T) {
	scenario(t, "node A\nnode B\nagree\nB: cut 3s\nB: create a mine\nsleep 1s\nA: create a theirs\nB: power 1s\n"+
		"B: chmod a 750", func(c *cluster) { c.play("expect a=theirs a.conflict=mine") })
}
