//go:build unix

package safefs

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// A syncSpy records the sync calls of a root, in place of making them. Its tests cannot run in parallel.
type syncSpy struct {
	t    *testing.T
	root *Root

	mu             sync.Mutex
	synced         []Info
	drives, wholly int // flushes of a drive's cache, and of the file system
	failure        error
}

func spyOnSyncs(t *testing.T, r *Root) *syncSpy {
	s := &syncSpy{t: t, root: r}
	fsync = func(fd int) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		info, _ := fstat(fd)
		s.synced = append(s.synced, info)
		return s.failure
	}
	flushDrive = func(int) error { s.drives++; return nil }
	syncAll = func(int) error { s.wholly++; return nil }
	t.Cleanup(func() { fsync, flushDrive, syncAll = syncFile, fullSync, syncFS })
	return s
}

// want checks that exactly these paths were synced since the last call, with at most one flush of the drive.
func (s *syncSpy) want(paths ...string) {
	s.t.Helper()
	for _, p := range paths {
		if info, _ := s.root.Lstat(p); !slices.ContainsFunc(s.synced, func(i Info) bool { return i.Inode == info.Inode }) {
			s.t.Errorf("%s was not synced", p)
		}
	}
	if len(s.synced) != len(paths) || s.wholly > 0 {
		s.t.Errorf("%d files and %d file systems were synced, want only %q", len(s.synced), s.wholly, paths)
	}
	if s.drives > 1 || (s.drives == 0) != fsyncFlushesDrive {
		s.t.Errorf("the drive was flushed %d times", s.drives)
	}
	s.synced, s.drives = nil, 0
}

func TestSyncPaths(t *testing.T) {
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	for _, name := range []string{"a/b/file", "a/other", "from/moved", "to/other", "tree/sub/file"} {
		write(t, dir+"/"+name, "x")
	}
	must(t, os.Symlink("nowhere", dir+"/a/link"))
	must(t, unix.Mkfifo(dir+"/a/fifo", 0o600))
	must(t, r.Move("t", "from/moved", "to/moved"))
	s := spyOnSyncs(t, r)

	paths := slices.Values([]string{"a/b/file", "a/link", "a/fifo", "a/missing", "tree/sub"})
	s.failure = unix.EIO
	wantError(t, "SyncPaths", r.SyncPaths(paths), unix.EIO)
	s.failure, s.synced = nil, nil
	inodes, err := r.SyncAndIdentify(paths)
	must(t, err)
	if file, _ := r.Lstat("a/b/file"); inodes["a/b/file"] != file.Inode || len(inodes) != 2 {
		t.Errorf("got the inodes %v, want those of a/b/file and to/moved", inodes)
	}
	if slices.ContainsFunc(s.synced[:2], func(i Info) bool { return i.Kind != File }) {
		t.Error("a directory was synced before the files")
	}
	s.want(".", "a", "a/b", "a/b/file", "from", "to", "to/moved", "tree", "tree/sub")
	must(t, r.SyncTree("tree"))
	s.want(".", "tree", "tree/sub", "tree/sub/file")
}

func TestSyncPathsCoversTheRootsOwnChanges(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*Root) error
		want   []string
	}{
		"mkdir":    {func(r *Root) error { return r.Mkdir("t", "d/new", 0o700) }, []string{"d/new"}},
		"symlink":  {func(r *Root) error { return r.Symlink("t", "f", "d/new") }, nil},
		"chmod":    {func(r *Root) error { return r.Chmod("t", "d/f", 0o600) }, []string{"d/f"}},
		"mtime":    {func(r *Root) error { return r.SetMTime("t", "d/f", 1e9) }, []string{"d/f"}},
		"link":     {func(r *Root) error { return r.Link("t", "d/f", "new") }, []string{"d/f", "new"}},
		"exchange": {func(r *Root) error { return r.Exchange("t", "d/f", "g") }, []string{"d/f", "g"}},
		"write": {func(r *Root) error {
			_, err := r.WriteFile("t", "d/new", nil, 0o600, 0)
			return err
		}, []string{"d/new"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			r := openTest(t, dir, openBeneath)
			write(t, dir+"/d/f", "x")
			write(t, dir+"/g", "y")
			s := spyOnSyncs(t, r)
			must(t, row.change(r))
			must(t, r.SyncPaths(slices.Values([]string{})))
			s.want(append(row.want, ".", "d")...)
		})
	}
}

func TestSyncPathsFallsBackToTheFileSystem(t *testing.T) {
	dir := t.TempDir()
	r := openTest(t, dir, func(root int, path string, flags int, perm uint32) (int, error) {
		switch path {
		case "forbidden":
			return -1, unix.EACCES
		case "leased":
			return -1, unix.EWOULDBLOCK
		}
		return openBeneath(root, path, flags, perm)
	})
	var many []string
	for i := range fewPaths {
		many = append(many, fmt.Sprint(i))
	}
	for _, row := range []struct {
		paths  []string
		wholly bool
	}{{many[1:], false}, {many, SyncFSWaits}, {[]string{"forbidden"}, true}, {[]string{"leased"}, true}} {
		s := spyOnSyncs(t, r)
		inodes, err := r.SyncAndIdentify(slices.Values(row.paths))
		if err != nil || (s.wholly == 1) != row.wholly || (inodes == nil) != row.wholly {
			t.Errorf("%d paths from %s: got %v, the inodes %v and %d syncs of all", len(row.paths), row.paths[0], err, inodes, s.wholly)
		}
	}
}

func TestSyncEach(t *testing.T) {
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	write(t, dir+"/d/a", "x")
	write(t, dir+"/d/b", "x")
	s := spyOnSyncs(t, r)
	errs := r.SyncEach([]string{"d/a", "missing", "d/b", ""})
	if errs[0] != nil || errs[2] != nil || errs[3] != nil {
		t.Errorf("got %v, want an error only for the missing file", errs)
	}
	wantError(t, "SyncEach", errs[1], unix.ENOENT)
	s.want("d/a", "d/b", ".")
}
