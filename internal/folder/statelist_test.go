package folder

import (
	"os"
	"slices"
	"strings"
	"testing"

	"resonate/internal/folder/migrate"
	"resonate/internal/folder/statefile"
)

// FuzzStateLists checks that a line which can be read is written in a form that reads the same.
func FuzzStateLists(f *testing.F) {
	f.Add("\"app/a b\\n\\xff\" false 12 34 true\n")
	f.Add("\"data\" 12 true\n")
	state := f.TempDir()
	lists := map[*statefile.File]func() ([]string, error){
		statefile.IgnoredPaths: func() ([]string, error) {
			l, err := openIgnoredPaths(nil, &migrate.Plan{State: state})
			return l.lines(), err
		},
		statefile.BindMounts: func() ([]string, error) {
			l, err := openBindMounts(nil, state)
			return l.lines(), err
		},
	}
	f.Fuzz(func(t *testing.T, line string) {
		for file, load := range lists {
			read := func(text string) ([]string, error) {
				if err := os.WriteFile(file.Path(state), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				lines, err := load()
				slices.Sort(lines)
				return lines, err
			}
			want, err := read(line)
			if err != nil {
				continue
			}
			if got, err := read(strings.Join(want, "")); err != nil || !slices.Equal(got, want) {
				t.Errorf("got %q (%v), want %q", got, err, want)
			}
		}
	})
}
