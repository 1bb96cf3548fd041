package editors

import (
	"strings"
	"testing"
)

func TestWhatASavedTextShows(t *testing.T) {
	lines := func(words string) []byte { return []byte(strings.ReplaceAll(words, " ", "\n") + "\n") }
	for _, c := range []struct {
		name, synced, saved          string
		missing, included, elsewhere bool
	}{
		{name: "a changed line is as before", synced: "a B c d e", saved: "a b c d E", missing: true, elsewhere: true},
		{name: "an added line is not there", synced: "a x b c d e", saved: "a b c d E", missing: true, elsewhere: true},
		{name: "a removed line is back", synced: "a c d e", saved: "a b c d E", missing: true, elsewhere: true},
		{name: "the previous text again", synced: "a B c d e", saved: "a b c d e", missing: true},
		{name: "both changes", synced: "a B c d e", saved: "a B c d E", included: true},
		{name: "both changes, and a new date", synced: "1 B c d e", saved: "2 B c d E", included: true},
		{name: "two edits of a line, each with a blank line", synced: "1  b c d e", saved: "2  b c d e"},
		{name: "only a new date", synced: "1 b c d e", saved: "2 b c d e"},
		{name: "one place kept, and one changed too", synced: "A b c d E", saved: "X b c d e", missing: true},
		{name: "another text", synced: "a b c d e f", saved: "x y z"},
	} {
		v := versions{previous: lines("a b c d e"), synced: lines(c.synced), saved: lines(c.saved)}
		got := [...]bool{v.compare().missing(), v.compare().included(), v.editsOnlyElsewhere()}
		if want := [...]bool{c.missing, c.included, c.elsewhere}; got != want {
			t.Errorf("%s: missing, included, only elsewhere: got %v, want %v", c.name, got, want)
		}
	}
}
