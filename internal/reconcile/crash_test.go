package reconcile

import (
	"testing"

	"resonate/merkle"
)

// TestGapKeepsALostSave has A publish a version after a crash in which it lost its stamps 2 to 5.
func TestGapKeepsALostSave(t *testing.T) {
	gap := merkle.Uncertainty{Gaps: []merkle.Gap{{Node: node('A'), After: 1, Last: 5}}}
	for _, row := range []struct {
		mine, theirs string
		copied       bool
	}{
		{"b A3", "c A6", true},
		{"b A3", "gone A6", true},
		{"b A3 O1", "c A6", true},
		{"b A3", "b A6", false},
		{"b A1", "c A6", false},
		{"gone A3", "c A6", false},
	} {
		mine, theirs := entry(t, row.mine), WithUncertainty(entry(t, row.theirs), gap)
		plan := Merge(path, mine, theirs)
		if plan.Entry.ContentHash() != theirs.ContentHash() || (plan.Copy == mine) != row.copied {
			t.Errorf("%q meets %q: got %+v, want theirs at the path, and a copy: %v", row.mine, row.theirs, plan, row.copied)
		}
	}
}

// TestJoinKeepsTheLosersGap has A delete a file after it lost its stamps 2 to 5. The deletion loses against B's edit,
// and the joined version then meets one of the lost saves.
func TestJoinKeepsTheLosersGap(t *testing.T) {
	deleted := WithUncertainty(entry(t, "gone A6"), merkle.Uncertainty{Gaps: []merkle.Gap{{Node: node('A'), After: 1, Last: 5}}})
	for edited, copied := range map[string]bool{"c B1": true, "c B1 A2": true, "c B1 A3": false} {
		joined := Merge(path, deleted, entry(t, edited)).Entry
		if plan := Merge(path, entry(t, "b A3"), joined); (plan.Copy != nil) != copied {
			t.Errorf("joined with %q: got %+v, want a copy: %v", edited, plan, copied)
		}
	}
}

// TestOwnVersionKeepsThePeersGap has O make a version on top of one from A, which had lost its stamps 2 to 5.
func TestOwnVersionKeepsThePeersGap(t *testing.T) {
	theirs := WithUncertainty(entry(t, "c A6"), merkle.Uncertainty{Gaps: []merkle.Gap{{Node: node('A'), After: 1, Last: 5}}})
	by := Author{Node: node('O'), Stamp: 7}
	for synced, copied := range map[string]bool{"a A1": true, "b A3": false} {
		mine := entry(t, synced)
		for name, e := range map[string]*merkle.Entry{
			"Rebase": Rebase(mine, theirs, &theirs.Attributes, by), "Keep": Keep(mine, theirs, by),
		} {
			if plan := Merge(path, entry(t, "b A3"), e); (plan.Copy != nil) != copied {
				t.Errorf("%s from %q: got %+v, want a copy: %v", name, synced, plan, copied)
			}
		}
	}
}

func TestCrashRemnantNeverTakesTheName(t *testing.T) {
	file := entry(t, "b A3")
	remnant := func(version string, later int64) *merkle.Entry {
		e := entry(t, version)
		e.Size, e.MTime = 0, file.MTime+later
		return WithUncertainty(e, merkle.Uncertainty{CrashRemnant: true})
	}
	for _, version := range []string{"c A6", "c B6"} {
		d := remnant(version, 0)
		if plan := Merge(path, d, file); plan != (Plan{Entry: file}) {
			t.Errorf("debris %q meets the file: got %+v, want the file and no copy", version, plan)
		}
		f := factsOf(t, "b A3", "-", "-", "")
		if f.Incoming.Entry = d; Next(f).Do != DoRepublish {
			t.Errorf("the file meets debris %q: got %q, want it kept", version, Next(f))
		}
		kept := Keep(file, d, Author{Node: node('O'), Stamp: 7})
		if kept.ContentHash() != file.ContentHash() || kept.Version.Vector.Compare(d.Version.Vector) != merkle.After {
			t.Errorf("kept against %q: got %+v, want the file in a version that replaces the debris", version, kept)
		}
		if Outranks(file, remnant(version, 1)) {
			t.Errorf("an empty file %q that is dated later counts as debris", version)
		}
	}
}
