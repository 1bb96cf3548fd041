package renames

import (
	"slices"
	"strings"
	"testing"
)

func TestNames(t *testing.T) {
	const recorded = "fx"
	for _, row := range []struct{ name, renames, want string }{
		{"renamed", "f>g", "f>g"},
		{"a chain", "f>g g>h", "f>h"},
		{"and back", "f>g g>f", ""},
		{"a temporary file", "t>g", ""},
		{"saved, then renamed", "t>f f>g", "f>g"},
		{"renamed, then saved", "f>g t>g g>h", "f>h"},
		{"the backup of a save is renamed later", "f>b f>g b>c", "f>g"},
		{"over another recorded file", "f>x x>g", "f>g"},
	} {
		var n Matcher
		for rename := range strings.FieldsSeq(row.renames) {
			from, to, _ := strings.Cut(rename, ">")
			n.Reported(from, to, strings.Contains(recorded, from))
		}
		var got []string
		for from, to := range n.ReportedNames() {
			got = append(got, from+">"+to)
		}
		if !slices.Equal(got, strings.Fields(row.want)) {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
		n.KeepReported(func(string) bool { return false })
		if !n.IsEmpty() || len(n.reported.was) > 0 {
			t.Errorf("%s: %+v is left when nothing is pending", row.name, n)
		}
	}
}
