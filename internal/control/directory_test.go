package control

import (
	"context"
	"strings"
	"testing"
)

// Directory has a row for each element of the path.
func (f *fake) Directory(_ context.Context, path string) (v DirectoryView, err error) {
	for name := range strings.SplitSeq(path, "/") {
		v.Rows = append(v.Rows, DirectoryRow{Name: name, State: PathSynced})
	}
	return v, f.err
}

func TestDirectoryKeepsNames(t *testing.T) {
	v, err := ViewDirectory(t.Context(), start(t, socketName(t), &fake{}), "ä/\xe4")
	if err != nil || len(v.Rows) != 2 || v.Rows[0].Name != "ä" || v.Rows[1].Name != "\xe4" || !v.NoLocks {
		t.Errorf("got %+v, %v; want both names, and no locks", v, err)
	}
}

func TestLocksOfADirectory(t *testing.T) {
	file := func(path string) Lock { return Lock{State: "held", Resource: Resource{Path: path}} }
	tree := func(path string) Lock { return Lock{State: "held", Resource: Resource{Path: path, Below: true}} }
	mine := func(l Lock) Lock { l.Mine = true; return l }
	for _, row := range []struct {
		name, dir string
		locks     []Lock
		want      string // for the directory, its file d and its conflict: Locked, Mine, or a conflict with a lock
	}{
		{"a file", "d", []Lock{file("d/d")}, "-L-"},
		{"a file at the top", "", []Lock{file("d")}, "-L-"},
		{"a subdirectory", "d", []Lock{tree("d/d")}, "-L-"},
		{"a deeper file", "d", []Lock{file("d/d/d")}, "---"},
		{"only the directory's name", "d", []Lock{file("d")}, "L--"},
		{"the directory", "d", []Lock{tree("d")}, "LLC"},
		{"the folder", "d/e", []Lock{tree("")}, "LLC"},
		{"a name that begins alike", "dd", []Lock{tree("d")}, "---"},
		{"mine", "d", []Lock{mine(file("d/d"))}, "-M-"},
		{"shared with another machine", "d", []Lock{mine(file("d/d")), file("d/d"), mine(tree("d"))}, "MLC"},
		{"waiting", "d", []Lock{{State: "waiting", Resource: Resource{Path: "d/d"}}}, "---"},
		{"a delegation", "d", []Lock{{State: "held", Delegated: true, Resource: Resource{Below: true}}}, "---"},
	} {
		v := DirectoryView{Rows: []DirectoryRow{{State: PathSynced}, {Name: "d", State: PathSyncing}, {Name: "c", State: PathConflict}}}
		v.addLocks(row.dir, row.locks)
		got := ""
		for _, r := range v.Rows {
			switch {
			case r.State == PathLocked:
				got += "L"
			case r.Lock == nil:
				got += "-"
			case r.State == PathConflict:
				got += "C"
			default:
				got += "M"
			}
		}
		if got != row.want {
			t.Errorf("%s: got %s, want %s", row.name, got, row.want)
		}
	}
}
