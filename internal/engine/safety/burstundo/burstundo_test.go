package burstundo

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A series is so many changes in a directory, some time before a hold.
type series struct {
	dir     string
	before  time.Duration
	changes int
	rewrite bool
}

func TestWhatARevertTakesBack(t *testing.T) {
	const many = few + 1
	for name, row := range map[string]struct {
		sent []series
		want []string
	}{
		"the series that led to the hold":   {[]series{{"a", time.Second, 1, false}}, []string{"a"}},
		"a few deletions before a pause":    {[]series{{"a", 5 * time.Second, few, false}}, nil},
		"many deletions before a pause":     {[]series{{"a", 5 * time.Second, many, false}}, []string{"a"}},
		"a run of several series":           {[]series{{"a", 16 * time.Second, many, false}, {"b", 8 * time.Second, many, true}}, []string{"a", "b"}},
		"an earlier run":                    {[]series{{"a", time.Minute, many, false}, {"b", time.Second, many, false}}, []string{"b"}},
		"a user's save among the deletions": {[]series{{"a", time.Second, many, false}, {"b", time.Second, 1, true}}, []string{"a"}},
	} {
		must := func(err error) {
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		state, now := t.TempDir(), time.Now()
		l := Load(state)
		for _, s := range row.sent {
			at, changes := now.Add(-s.before), make(map[string]Change)
			for i := range s.changes {
				changes[s.dir+"/a \"name\"\n"+strconv.Itoa(i)] = Change{At: at, Deleted: !s.rewrite}
			}
			must(l.Sent(changes, at, at))
		}
		must(l.Held(now, now))
		if l = Load(state); l.AnyDue(nil) {
			t.Errorf("%s: a change is due before the revert", name)
		}
		_, err := l.Revert(func(string) bool { return true }, false)
		must(err)
		dirs := make(map[string]bool)
		for path := range Load(state).Due() {
			dir, _, _ := strings.Cut(path, "/")
			dirs[dir] = true
		}
		if got := slices.Sorted(maps.Keys(dirs)); !slices.Equal(got, row.want) {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}
