package documents

import (
	"slices"
	"testing"
	"time"
)

func TestTakeKept(t *testing.T) {
	type pairs = [][2]string
	for name, c := range map[string]struct{ renames, want pairs }{
		"another file":     {pairs{{"d/other", "x"}}, nil},
		"the file":         {pairs{{"d/doc", "x"}, {"x", "y"}}, pairs{{"d/doc", "y"}}},
		"there and back":   {pairs{{"d/doc", "x"}, {"x", "d/doc"}}, nil},
		"its directory":    {pairs{{"d", "e"}, {"e/doc", "e/x"}}, pairs{{"d", "e"}, {"d/doc", "e/x"}}},
		"again, once back": {pairs{{"d", "e"}, {"d", "f"}}, pairs{{"d", "e"}, {"d", "f"}, {"d/doc", "e/doc"}, {"d/doc", "f/doc"}}},
	} {
		var u Unlocked
		if err := u.Load(t.TempDir()); err != nil {
			t.Fatal(err)
		}
		for _, r := range c.renames {
			if err := u.Add(0, r[0], r[1]); err != nil {
				t.Fatal(err)
			}
		}
		u.Kept("d/doc", time.Now())
		if got := u.TakeKept(); !slices.Equal(got, c.want) {
			t.Errorf("%s: takes back %v, want %v", name, got, c.want)
		}
	}
}
