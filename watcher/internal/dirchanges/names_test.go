package dirchanges

import (
	"slices"
	"testing"

	"github.com/fsnotify/fsnotify"
)

func TestTranslate(t *testing.T) {
	dirs := dirSet{}
	for _, dir := range []string{".", "Docs", "Docs/Long name", "Docs/REAL~1", "build"} {
		dirs.add(dir)
	}
	dirs.remove("build")
	type events = []fsnotify.Event
	for _, tt := range []struct {
		name   string
		action uint32
		path   string
		want   events
	}{
		{"a write", modified, "Docs/a", events{{Name: "Docs/a", Op: fsnotify.Write}}},
		{"the time of a directory", modified, "Docs", events{{Name: "Docs", Op: fsnotify.Chmod}}},
		{"the old name", renamedFrom, "a", events{{Name: "a", Op: fsnotify.Rename}}},
		{"the new name", renamedTo, "b", events{{Name: "b", Op: fsnotify.Create}}},
		{"a directory in another case", added, "DOCS/a", events{{Name: "Docs/a", Op: fsnotify.Create}}},
		{"an ignored directory", added, "build/a", nil},
		{"an alias in an ignored directory", added, "build/REPORT~1", nil},
		{"the alias of a file", removed, "Docs/REPORT~1.DOC",
			events{{Name: "Docs", Op: Rescan}, {Name: "Docs/REPORT~1.DOC", Op: fsnotify.Remove}}},
		{"the alias of a directory", modified, "Docs/LONGNA~1/sub/a", events{{Name: "Docs", Op: Rescan}}},
		{"a real name like an alias", modified, "Docs/REAL~1/a", events{{Name: "Docs/REAL~1/a", Op: fsnotify.Write}}},
		{"a temporary file of Word", added, "~WRD0001.tmp", events{{Name: "~WRD0001.tmp", Op: fsnotify.Create}}},
	} {
		if got := dirs.translate(tt.action, tt.path); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
