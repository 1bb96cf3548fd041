package folder

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"resonate/internal/folder/ignore"
)

func TestOrderOfOwnPatterns(t *testing.T) {
	for _, row := range []struct {
		name             string
		change           func(lines, patterns []string) ([]string, int)
		have, give, want string
		n                int
	}{
		{"ignored again", appended, "/a !/a", "/a", "!/a /a", 1},
		{"included again", appended, "!/a /a", "!/a", "/a !/a", 1},
		{"repeated", appended, "a #note b", "a", "a #note b", 0},
		{"repeated with its exception", appended, "*.log !keep.log", "*.log !keep.log new", "*.log !keep.log new", 1},
		{"reordered", appended, "a b c", "c a b", "c a b", 0},
		{"given twice", appended, "", "a !a a", "!a a", 2},
		{"a restart", ensured, "/a !/a b", "/a", "/a !/a b", 0},
		{"a new flag", ensured, "!*.log", "secret.log key", "!*.log secret.log key", 2},
		{"a new flag before an old one", ensured, "x !keep.log y", "*.log !keep.log z", "x *.log !keep.log y z", 2},
	} {
		got, n := row.change(strings.Fields(row.have), strings.Fields(row.give))
		if strings.Join(got, " ") != row.want || n != row.n {
			t.Errorf("%s: got %q, %d; want %q, %d", row.name, got, n, row.want, row.n)
		}
	}
}

// Adding has the effect of appending, and a result of 0 means that nothing changes: the daemon then does not scan.
func TestAddingEqualsAppending(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	some := func() (list []string) {
		for range random.IntN(6) {
			list = append(list, []string{"", "!"}[random.IntN(2)]+[]string{"*", "a*", "*b", "ab"}[random.IntN(4)])
		}
		return list
	}
	effect := func(lines []string) (ignored [4]bool) {
		m := ignore.New(ignore.Parse("", ownText(lines)), func(string) *ignore.File { return nil })
		for i, path := range []string{"a", "b", "ab", "c"} {
			ignored[i] = m.Ignored(path, false)
		}
		return ignored
	}
	for range 5000 {
		have, give := some(), some()
		got, n := appended(have, give)
		if effect(got) != effect(slices.Concat(have, give)) || n == 0 && effect(got) != effect(have) {
			t.Fatalf("%q plus %q: got %q, %d", have, give, got, n)
		}
	}
}

func TestCommentsOfOwnPatterns(t *testing.T) {
	for _, row := range []struct{ name, have, typed, want string }{
		{"added", "a b", "#1 a # #2 b #", "#1 a # #2 b #"},
		{"removed", "#1 a #2 b", "a #2 b", "a #2 b"},
		{"the patterns stay as they are", "b new a", "#1 a #2 gone #3 b", "#2 #3 b new #1 a"},
	} {
		if got := strings.Join(commented(strings.Fields(row.have), strings.Fields(row.typed)), " "); got != row.want {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}
