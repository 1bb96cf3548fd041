package syncproto

import (
	"slices"
	"strings"
	"testing"
)

func TestShortfallLimitsItsFiles(t *testing.T) {
	var m Shortfall
	m.SetInUse(slices.Repeat([]string{"d/f"}, maxInUse+1))
	if got, err := m.InUse(), m.check(); len(got) != maxInUse || err != nil {
		t.Errorf("got %d files and %v, want %d and no error", len(got), err, maxInUse)
	}
	for _, bad := range []string{"f\x00", strings.Repeat("f\x00", maxInUse) + "f"} {
		if (&Shortfall{inUse: bad}).check() == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}
