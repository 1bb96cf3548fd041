//go:build !portable

package atime

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/test/level"
	"resonate/pkg/fs/safefs"
)

func TestOnlyAProgramsReadShows(t *testing.T) {
	dir := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.WriteFile(filepath.Join(dir, "f"), []byte("text"), 0o600))
	root, err := safefs.Open(dir)
	must(err)
	defer root.Close()
	f, before := Follow(root, "f")
	if f == nil {
		level.Unable(t, "this file system does not record reads")
	}
	defer f.Close()

	own, err := root.Open("f")
	must(err)
	defer own.Close()
	_, err = io.ReadAll(own)
	must(err)
	file, err := root.OpenFile("f")
	must(err)
	defer file.Close()
	_, err = io.ReadAll(file)
	must(err)
	if now, err := f.Times(); err != nil || now != before {
		t.Errorf("after the daemon's reads: %v, %v; before: %v", now, err, before)
	}

	ReadForUser(file)
	_, err = file.ReadAt(make([]byte, 1), 0)
	must(err)
	must(os.Remove(filepath.Join(dir, "f")))
	if now, err := f.Times(); err != nil || now.Access <= before.Access || now.Modify != before.Modify {
		t.Errorf("after a program's read: %v, %v; before: %v", now, err, before)
	}
}
