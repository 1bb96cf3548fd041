//go:build !portable

package watcher

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLeaves(t *testing.T) {
	dir, err := os.MkdirTemp("/dev/shm", "leaves")
	if err != nil {
		t.Skip("no tmpfs:", err)
	}
	defer os.RemoveAll(dir)
	leaf := func(dir string) bool {
		f, err := os.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		fi, err := f.Stat()
		if err != nil {
			t.Fatal(err)
		}
		return isLeaf(f, fi)
	}
	if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if !leaf(dir) {
		t.Error("a directory with a file alone is no leaf")
	}
	if err := os.Mkdir(filepath.Join(dir, "sub"), 0o755); err != nil {
		t.Fatal(err)
	}
	if leaf(dir) {
		t.Error("a directory with a directory in it is a leaf")
	}
	if leaf("/proc/self/fd") {
		t.Error("the count of links is believed on a file system that is not known to keep it")
	}
}
