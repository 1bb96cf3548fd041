//go:build !linux || portable

package beneath

import (
	"os"
	"slices"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSyncPaths(t *testing.T) {
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	for _, name := range []string{"a/b/file", "a/other", "from/moved", "to/other", "tree/sub/file"} {
		write(t, dir+"/"+name, "x")
	}
	must(t, os.Symlink("nowhere", dir+"/a/link"))
	must(t, unix.Mkfifo(dir+"/a/fifo", 0o600))
	must(t, r.Move("t", "from/moved", "to/moved"))

	var mu sync.Mutex
	var synced []uint64
	var failure error
	fsync = func(fd int) error {
		mu.Lock()
		defer mu.Unlock()
		info, _ := fstat(fd)
		synced = append(synced, info.Inode)
		return failure
	}
	defer func() { fsync = unix.Fsync }()
	want := func(paths ...string) {
		t.Helper()
		for _, p := range paths {
			if info, _ := r.Lstat(p); !slices.Contains(synced, info.Inode) {
				t.Errorf("%s was not synced", p)
			}
		}
		if len(synced) != len(paths) {
			t.Errorf("%d files were synced, want only %q", len(synced), paths)
		}
		synced = nil
	}

	paths := slices.Values([]string{"a/b/file", "a/link", "a/fifo", "a/missing", "a/other/below"})
	failure = unix.EIO
	wantError(t, "SyncPaths", r.SyncPaths(paths), unix.EIO)
	failure, synced = nil, nil
	must(t, r.SyncPaths(paths))
	want(".", "a", "a/b", "a/b/file", "a/other", "from", "to")
	must(t, r.SyncTree("tree"))
	want(".", "tree", "tree/sub", "tree/sub/file")
}
