package editors

import (
	"strings"
	"testing"
	"time"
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
		got := [...]bool{v.compare().missing(), v.compare().included(), v.editsPrevious(false)}
		if want := [...]bool{c.missing, c.included, c.elsewhere}; got != want {
			t.Errorf("%s: missing, included, edits the previous text: got %v, want %v", c.name, got, want)
		}
	}
}

func TestWhichSavesOnlyRenewATime(t *testing.T) {
	synced := time.Date(2027, 1, 8, 13, 12, 16, 0, time.Local)
	saved := synced.Add(time.Hour + 5*time.Minute)
	long := strings.Repeat("x", longestTimeLine)
	for _, c := range []struct {
		name, previous, synced, saved string
		renews                        bool
	}{
		{name: "a value", previous: "1\n", synced: "2\n", saved: "3\n"},
		{name: "an edit of the only line", previous: "meet at 10\n", synced: "meet at 11\n", saved: "meet at 12\n"},
		{name: "a date", previous: "Fri 09:00:00 UTC\n", synced: "Fri 13:12:16 UTC\n", saved: "Fri 14:17:14 UTC\n", renews: true},
		{name: "a report", previous: "Report\nat 09:00:00\n", synced: "Report\nat 18:12:15\n", saved: "Report\nat 14:17:16\nmore\n", renews: true},
		{name: "typed times", previous: "at 09:00:00\n", synced: "at 10:00:00\n", saved: "at 11:00:00\n"},
		{name: "a typed time over a date", previous: "at 09:00:00\n", synced: "at 13:12:16\n", saved: "at 11:00:00\n"},
		{name: "an editor's date beside an edit", previous: "a\nat 09:00:00\n", synced: "b\nat 13:12:16\n", saved: "c\nat 14:17:16\n"},
		{name: "a new line of a log", previous: "log\n", synced: "log\nat 13:12:16\n", saved: "log\nat 14:17:16\n"},
		{name: "a date in a long line", previous: long + " 09:00:00", synced: long + " 13:12:16", saved: long + " 14:17:16"},
	} {
		v := versions{[]byte(c.previous), []byte(c.synced), []byte(c.saved)}
		if got := v.renewsTime(synced.UnixNano(), saved.UnixNano()); got != c.renews {
			t.Errorf("%s: renews the time: got %v, want %v", c.name, got, c.renews)
		}
	}
}
