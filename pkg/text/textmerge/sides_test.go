package textmerge

import (
	"bytes"
	"errors"
	"testing"
)

// The parts of each side make its text, and where no part was changed by both, what only one side has changed makes the
// merged text.
func TestSides(t *testing.T) {
	for i, c := range randomThrees(*seed, *cases) {
		for _, base := range [][]byte{c[0], nil} {
			parts, err := Sides(base, c[1], c[2])
			if err != nil {
				t.Fatal(err)
			}
			var mine, theirs, merged []byte
			conflict := false
			for _, p := range parts {
				mine, theirs = append(mine, p.Mine...), append(theirs, p.Theirs...)
				if p.ByTheirs && !p.ByMine {
					merged = append(merged, p.Theirs...)
				} else {
					merged = append(merged, p.Mine...)
				}
				conflict = conflict || p.ByMine && p.ByTheirs
				if bytes.Equal(p.Mine, p.Theirs) != (!p.ByMine && !p.ByTheirs) {
					t.Errorf("case %d: part %+v: changed by mine %v, by theirs %v", i, p, p.ByMine, p.ByTheirs)
				}
			}
			if !bytes.Equal(mine, c[1]) || !bytes.Equal(theirs, c[2]) {
				t.Errorf("case %d: the sides are %q and %q, want %v", i, mine, theirs, c)
			}
			if want, err := Merge(c[0], c[1], c[2]); base != nil && err == nil && (conflict || !bytes.Equal(merged, want)) {
				t.Errorf("case %d: merged %q, want %q", i, merged, want)
			}
		}
	}
	if _, err := Sides(nil, []byte("a\x00"), nil); !errors.Is(err, ErrBinary) {
		t.Errorf("no text: %v, want %v", err, ErrBinary)
	}
}
