package deletionorder

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// TestDeletionWaitsOnlyForEarlierFilesThatAreComing plays steps: +f adds a file, +f<d with a directory; -f adds a
// deletion; =f lets a file arrive; ?f drops it; !f blocks it; and a full stop places the deletions.
func TestDeletionWaitsOnlyForEarlierFilesThatAreComing(t *testing.T) {
	for _, c := range []struct{ name, steps, released string }{
		{"no file", "-a .", "a"},
		{"not placed", "-a", ""},
		{"an earlier file", "+f -a .", ""},
		{"it arrives", "+f -a . =f", "a"},
		{"announced together", "-a +f .", ""},
		{"a later file", "+f -a . +g -b . =f", "a"},
		{"a later version keeps the place", "+f +g -a . +f =g", ""},
		{"a blocked file", "+f -a . !f", "a"},
		{"one of two is blocked", "+f +g -a . !f", ""},
		{"the files of a directory", "+d -a . +d/f<d =d", ""},
		{"a dropped file returns", "+f -a . ?f +f .", ""},
		{"a renamed file", "+f -a . +g -f .", ""},
		{"a place is lost only once", "+f -a . ?f +g . +h ?g", "a"},
		{"a deleted file is created again", "-a +a .", ""},
	} {
		q, blocked := NewQueue(), make(map[string]bool)
		var released []string
		for step := range strings.FieldsSeq(c.steps) {
			path, with, _ := strings.Cut(step[1:], "<")
			switch step[0] {
			case '+':
				q.AddFile(path, with, 1)
			case '-':
				q.AddDeletion(path, 1)
			case '=', '?':
				q.RemoveFile(path, step[0] == '=')
			case '!':
				blocked[path] = true
			case '.':
				q.Place(time.Now())
			}
			q.Release(func(path string) bool { return !blocked[path] }, func(path string) { released = append(released, path) })
		}
		if want := strings.Fields(c.released); !slices.Equal(released, want) {
			t.Errorf("%s: got %q released, want %q", c.name, released, want)
		}
	}
}
