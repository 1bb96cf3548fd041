package folder

import (
	"path/filepath"
	"slices"
	"testing"

	"resonate/internal/folder/migrate"
)

// FuzzStateLists checks that a line which can be read is written in a form that reads the same.
func FuzzStateLists(f *testing.F) {
	f.Add("\"app/a b\\n\\xff\" false 12 34 true\n")
	f.Add("\"data\" 12 true\n")
	absent := filepath.Join(f.TempDir(), "absent")
	type list interface {
		parse(line string) error
		lines() []string
	}
	f.Fuzz(func(t *testing.T, line string) {
		paths, _ := openIgnoredPaths(nil, &migrate.Plan{State: absent})
		binds, _ := openBindMounts(nil, absent)
		for _, l := range []list{paths, binds} {
			if l.parse(line) != nil {
				continue
			}
			want := l.lines()
			if err := l.parse(want[0]); err != nil || !slices.Equal(l.lines(), want) {
				t.Errorf("got %q (%v), want %q", l.lines(), err, want)
			}
		}
	})
}
