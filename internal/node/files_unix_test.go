//go:build unix

package node

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"resonate/internal/control"
)

// TestPutRefuses has a script name paths at which nothing can be put.
func TestPutRefuses(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "a", map[string]string{"f": "f", ".resonateignore": "*.o\n"})
	if err := errors.Join(os.MkdirAll(filepath.Join(a.dir, "dir", "below"), 0o755), os.Symlink("f", filepath.Join(a.dir, "link"))); err != nil {
		t.Fatal(err)
	}
	a.write("dir/below/g", "g")
	a.comesToBe("dir/below/g", "g")
	for path, want := range map[string]error{
		"": control.ErrBadArgument, "../f": control.ErrBadArgument, "/f": control.ErrBadArgument, "dir/../f": control.ErrBadArgument,
		".resonate/marker": control.ErrBadArgument, ".resonate": control.ErrBadArgument,
		"dir": control.ErrNotAFile, "f/below": control.ErrNotAFile, "link/below": control.ErrNotAFile, "x.o": control.ErrNotSynced,
	} {
		if v, _, err := a.put(control.FilePut{Path: path}, "x"); !errors.Is(err, want) {
			t.Errorf("put %q: got %+v, %v; want %v", path, v, err, want)
		}
	}
	for path, want := range map[string]error{
		"": control.ErrBadArgument, ".resonate/marker": control.ErrBadArgument, "dir": control.ErrNotAFile, "link": control.ErrNotAFile,
		"nothing": control.ErrNoFile, "f/below": control.ErrNoFile, "x.o": control.ErrNoFile,
	} {
		if got, _, err := a.get(path); !errors.Is(err, want) {
			t.Errorf("get %q: got %q, %v; want %v", path, got, err, want)
		}
	}
	if got := a.names(); !slices.Equal(got, []string{".resonateignore", "dir/below/g", "f", "link"}) {
		t.Errorf("there are %q", got)
	}
	if left, err := os.ReadDir(filepath.Join(a.dir, ".resonate", "tmp")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
