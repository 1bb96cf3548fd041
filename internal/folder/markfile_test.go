package folder

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// TestMarksInTheFile parses the marks that an earlier run may have left.
func TestMarksInTheFile(t *testing.T) {
	whole := "+ 12 222 \"a b\"\n+ 13 200 \"c\\nd\"\n- 12\n+ 14 20 \"e\"\n"
	for _, row := range []struct{ text, want string }{
		{"", ""},
		{whole, "13 200 c\nd|14 20 e"},
		{whole + "- 14", "13 200 c\nd|14 20 e"},
		{whole + "+ 15 200 \"f\"", "13 200 c\nd|14 20 e"},
		{"+ 1 200 \"f\"\n+ 1 20 \"g\"\n", "1 20 g"},
		{"+ 1 700 \"f\"\n+ 2 0 \"f\"\n+ 3 200 \"../f\"\n+ 4 200 f\n+ x 200 \"f\"\n?\n\n- x\n", ""},
	} {
		var got []string
		for _, m := range parseMarks([]byte(row.text)) {
			got = append(got, fmt.Sprintf("%d %o %s", m.Inode, m.Bits, m.Path))
		}
		if s := strings.Join(got, "|"); s != row.want {
			t.Errorf("%q: got %q, want %q", row.text, s, row.want)
		}
	}
}

// FuzzMarks has whatever is read written and read again.
func FuzzMarks(f *testing.F) {
	f.Add([]byte("+ 12 222 \"a b\"\n- 12\n+ 13 200 \"c\\nd\"\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		marks := make(map[string]bool)
		var again strings.Builder
		for _, m := range parseMarks(text) {
			marks[m.line()] = true
			again.WriteString(m.line())
		}
		got := make(map[string]bool)
		for _, m := range parseMarks([]byte(again.String())) {
			got[m.line()] = true
		}
		if !maps.Equal(got, marks) {
			t.Errorf("%q: read %q, and %q when written again", text, slices.Sorted(maps.Keys(marks)), slices.Sorted(maps.Keys(got)))
		}
	})
}
