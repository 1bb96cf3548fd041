//go:build !portable

package pathwatch

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"resonate/pkg/fs/durable"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// enter changes to a new directory with a/b/file, the link a/link to it, and the link short to a/b.
func enter(t *testing.T) (top string) {
	top = t.TempDir()
	if !Enable() || markOf(top).watches == nil {
		t.Skip("the temporary directory cannot be watched")
	}
	t.Chdir(top)
	must(t, errors.Join(os.MkdirAll("a/b", 0o700), write("a/b/file", "old"), os.Symlink("b/file", "a/link"), os.Symlink("a/b", "short")))
	return top
}

func write(path, text string) error { return os.WriteFile(path, []byte(text), 0o600) }

// Each change is seen by the next call, also while the file is open.
func TestReadFile(t *testing.T) {
	recreated := func() error { return errors.Join(os.MkdirAll("a/b", 0o700), write("a/b/file", "new")) }
	for _, c := range []struct {
		name, path string
		change     func() error
		want       string
	}{
		{"written", "a/b/file", recreated, "new"},
		{"replaced", "a/b/file", func() error { return durable.ReplaceFile("a/b/file", []byte("new")) }, "new"},
		{"removed", "a/b/file", func() error { return os.Remove("a/b/file") }, ""},
		{"renamed", "a/b/file", func() error { return os.Rename("a/b/file", "other") }, ""},
		{"created", "a/b/more", func() error { return write("a/b/more", "new") }, "new"},
		{"created with its directory", "a/c/file", func() error { return os.Rename("a/b", "a/c") }, "old"},
		{"created behind a link", "short/more", func() error { return write("a/b/more", "new") }, "new"},
		{"a directory above is replaced", "a/b/file", func() error { return errors.Join(os.Rename("a", "z"), recreated()) }, "new"},
		{"a link's target is written", "a/link", recreated, "new"},
		{"a directory above a link's target is replaced", "short/file", func() error { return errors.Join(os.Rename("a", "z"), recreated()) }, "new"},
		{"a link is removed", "short/file", func() error { return os.Remove("short") }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(enter(t), c.path)
			open, err := os.Open("a/b/file")
			must(t, err)
			defer open.Close()
			ReadFile(path)
			Missing(path)
			must(t, c.change())
			if got, _ := ReadFile(path); string(got) != c.want || Missing(path) != (c.want == "") {
				t.Errorf("got %q, and missing: %v; want %q", got, Missing(path), c.want)
			}
		})
	}
}

func TestOpenDirectoryIsRemoved(t *testing.T) {
	path := filepath.Join(enter(t), "empty")
	must(t, os.Mkdir(path, 0o700))
	open, err := os.Open(path)
	must(t, err)
	defer open.Close()
	var w Watch
	w.Changed(path)
	if must(t, os.Remove(path)); !w.Changed(path) {
		t.Error("the removal is not reported")
	}
}

func TestUnchangedPathIsNotLookedAt(t *testing.T) {
	top := enter(t)
	for _, name := range []string{"a/b/file", "a/link", "a/missing/file", "a/b"} {
		const calls = 100
		path, looks := filepath.Join(top, name), 0
		var w Watch
		for range calls {
			must(t, write("a/b/other", "text"))
			if w.Changed(path) {
				looks++
			}
		}
		if looks > calls/10 { // other programs may change the mounts
			t.Errorf("%s has changed %d times, want once", name, looks)
		}
	}
}

// A change is not forgotten when many others follow.
func TestManyChanges(t *testing.T) {
	top := enter(t)
	path := filepath.Join(top, "a/b/file")
	var w Watch
	w.Changed(path)
	must(t, write(path, "new"))
	for i := range 2 * maxChanged {
		other := filepath.Join(top, strconv.Itoa(i))
		must(t, write(other, ""))
		new(Watch).Changed(other)
		must(t, os.Remove(other))
	}
	if kept := len(events.Load().changed); !w.Changed(path) || kept > maxChanged {
		t.Errorf("the change is lost, or too many are kept: %d", kept)
	}
}

func TestFileWithoutEventsIsAlwaysLookedAt(t *testing.T) {
	enter(t)
	for _, path := range []string{"/proc/self/stat", "a/b/file"} {
		w := new(Watch)
		for look := range 2 {
			if !w.Changed(path) {
				t.Errorf("%s counts as unchanged at look %d", path, look)
			}
		}
	}
}

func TestReadDir(t *testing.T) {
	dir := filepath.Join(enter(t), "a/b")
	for i, step := range []struct {
		change func() error
		want   int
	}{
		{func() error { return nil }, 1},
		{func() error { return os.Mkdir("a/b/new", 0o700) }, 2},
		{func() error { return os.Rename("a/b/new", "new") }, 1},
		{func() error { return os.Remove("a/b/file") }, 0},
	} {
		must(t, step.change())
		if got, err := ReadDir(dir); err != nil || len(got) != step.want {
			t.Errorf("step %d: got %v, %v; want %d entries", i, got, err, step.want)
		}
	}
}
