package doclocks

import (
	"slices"
	"testing"
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

func TestKeptPathsAreTracedThroughUnlockedRenames(t *testing.T) {
	type pairs = [][2]string
	for name, c := range map[string]struct{ renames, want pairs }{
		"another file":     {pairs{{"d/other", "x"}}, nil},
		"the file":         {pairs{{"d/doc", "x"}, {"x", "y"}}, pairs{{"d/doc", "y"}}},
		"there and back":   {pairs{{"d/doc", "x"}, {"x", "d/doc"}}, nil},
		"its directory":    {pairs{{"d", "e"}, {"e/doc", "e/x"}}, pairs{{"d", "e"}, {"d/doc", "e/x"}}},
		"again, once back": {pairs{{"d", "e"}, {"d", "f"}}, pairs{{"d", "e"}, {"d", "f"}, {"d/doc", "e/doc"}, {"d/doc", "f/doc"}}},
	} {
		var notes []*reconcile.MoveNote
		for i, r := range c.renames {
			notes = append(notes, reconcile.ExactNote(r[0], r[1], reconcile.Author{Stamp: merkle.Stamp(i + 1)}))
		}
		notes = append(notes, reconcile.ExactNote("d", "locked", reconcile.Author{Stamp: 9, Token: merkle.Token{Index: 1}}))
		u := UnlockedRenames{Own: func() []*reconcile.MoveNote { return notes }}
		u.Kept("d/doc", time.Now())
		notes = nil // they expire
		if got := u.TakeKept(); !slices.Equal(got, c.want) {
			t.Errorf("%s: takes back %v, want %v", name, got, c.want)
		}
	}
}
