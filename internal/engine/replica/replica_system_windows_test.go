package replica

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"resonate/pkg/fs/safefs"
)

const hasSymlinks, hasModes = false, false

// inodeAt returns the ID of a file.
func inodeAt(full string) (uint64, error) {
	root, err := safefs.Open(filepath.Dir(full))
	if err != nil {
		return 0, err
	}
	defer root.Close()
	info, err := root.Lstat(filepath.Base(full))
	return info.Inode, err
}

// copyAll copies a directory with its modification times.
func copyAll(t testing.TB, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	err := fs.WalkDir(os.DirFS(from), ".", func(p string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Chtimes(filepath.Join(to, p), time.Time{}, lstat(t, filepath.Join(from, p)).ModTime())
	})
	if err != nil {
		t.Fatal(err)
	}
}

// userRename repeats a rename that is denied. Windows does not replace a file that a node is reading, and Wine lacks
// the oplocks by which the node would give way.
func userRename(from, to string) error {
	for end := time.Now().Add(maxWait); ; <-time.After(10 * time.Millisecond) {
		if err := os.Rename(from, to); !os.IsPermission(err) || time.Now().After(end) {
			return err
		}
	}
}
