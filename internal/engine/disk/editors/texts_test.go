package editors

import (
	"strings"
	"testing"
)

func TestWhichTextsAreStaleByThemselves(t *testing.T) {
	text := func(lines string) []byte { return []byte(strings.ReplaceAll(lines, "|", "\n") + "\n") }
	for _, c := range []struct {
		name, previous, synced, saved string
		stale                         bool
	}{
		{"neighbouring lines", "a|b|c", "a|B|c", "a|b|C", true},
		{"between two changes", "a|b|c|d|e", "A|b|c|d|E", "a|b|C|d|e", true},
		{"similar lines between two insertions", "a|b|c|d", "a|item 1|b|c|d|item 2", "a|b|item 3|c|d", true},
		{"both append", "list|tea", "list|tea|buy milk", "list|tea|call the plumber", true},
		{"both append a paragraph", "list|tea", "list|tea||buy milk|}", "list|tea||call Ann|}", true},
		{"both renew a date", "on 1|a|b|c", "on 2|a|B|c", "on 3|a|b|c|d", true},
		{"one long line", `{"a":1,"b":2,"c":3}`, `{"a":7,"b":2,"c":3}`, `{"a":1,"b":2,"c":9}`, true},
		{"moved lines", "a|b|c|d|e", "b|a|c|d|e", "a|b|c|d|E", true},
		{"an operator", "x < y|b|c", "x > y|b|c", "x < y|b|C", true},

		{"both changes in one line", `{"a":1,"b":2,"c":3}`, `{"a":7,"b":2,"c":3}`, `{"a":7,"b":2,"c":9}`, false},
		{"both changes, in a repetition", "a|b|0,0,0,0", "a|b|0,0,0,0,0", "A|b|0,0,0,0,0", false},
		{"a part is taken back", "a|b|c|d|e", "A|b|c|d|E", "a|b|c|d|E", false},
		{"the new line is corrected", "list|tea", "list|tea|buy mlik", "list|tea|buy milk", false},
		{"the new line is continued", "list|tea", "list|tea|ask Ann", "List|tea|ask Ann about the trip|and Bob", false},
		{"its passage is rewritten", "a|b|c|d", "a|b|new|c|d", "a|other|words|d", false},
		{"its passage is deleted", "a|b|c|d", "a|b|new|c|d", "a|d", false},
		{"the first lines of an output", "a|b|c", "a|b|c|d", "a|b", false},
		{"a formatter", "a|b|c", "a|b|x=1+2|c", "a|b|x = 1 + 2|c", false},
		{"a formatter undoes an indentation", "a|b|c|d=1", "a|  b|c|d=1", "a|b|c|d = 1", false},
		{"a blank line here and there", "a||b|c", "a|b|c", "new||a|b|C", false},
		{"a host name and a date", "log|on A|at 1", "log|on B|at 2", "log|on A|at 3", false},
		{"generated code", "// DO NOT EDIT.|a|b|c", "// DO NOT EDIT.|A|b|c", "// DO NOT EDIT.|a|b|C", false},
		{"a version number", "v|1.0.0", "v|1.0.1", "v|2.0.0", false},
	} {
		v := versions{text(c.previous), text(c.synced), text(c.saved)}
		if got := v.editsPrevious(false); got != c.stale {
			t.Errorf("%s: stale: got %v, want %v", c.name, got, c.stale)
		}
	}
}
