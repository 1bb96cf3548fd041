package safefs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"resonate/internal/test/casefoldfs"
	"resonate/internal/test/level"
)

// folding returns a directory on a file system that folds names, with a root that has them exact but for the directory
// own.
func folding(t *testing.T, o casefoldfs.Options) (string, *Root) {
	t.Helper()
	dir := t.TempDir()
	if err := casefoldfs.Mount(t, t.TempDir(), dir, o); err != nil {
		if os.Getenv("RESONATE_CI") == "1" {
			t.Fatalf("no mounts here: %v", err)
		}
		t.Skipf("no mounts here: %v", err)
	}
	r, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	if err := r.Mkdir("test", "own", 0o755); err != nil {
		t.Fatal(err)
	}
	if folds, err := r.FoldsNames("test", "own"); !folds || err != nil {
		t.Fatalf("a file system that folds names: %v, %v", folds, err)
	}
	r.ExactNames("own")
	return dir, r
}

func TestExactNames(t *testing.T) {
	level.E2E(t)
	for _, numbered := range []bool{false, true} {
		t.Run(fmt.Sprint("numbered ", numbered), func(t *testing.T) { testExactNames(t, casefoldfs.Options{Numbered: numbered}) })
	}
}

func testExactNames(t *testing.T, o casefoldfs.Options) {
	dir, r := folding(t, o)
	for _, d := range []string{"Dir", "Dir/Sub"} {
		if err := r.Mkdir("test", d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, f := range []string{"Dir/File", "Dir/Sub/Caf\u00e9", "own/File"} {
		if err := os.WriteFile(filepath.Join(dir, f), []byte("content"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, row := range []struct{ path, asked, found string }{
		{"Dir/File", "", ""},
		{"Dir/Sub/Caf\u00e9", "", ""},
		{"own/FILE", "", ""},
		{"Dir/FILE", "Dir/FILE", "Dir/File"},
		{"dir/File", "dir", "Dir"},
		{"DIR/sub/x", "DIR", "Dir"},
		{"Dir/Sub/Cafe\u0301", "Dir/Sub/Cafe\u0301", "Dir/Sub/Caf\u00e9"},
		{"OWN/File", "OWN", "own"},
	} {
		_, statErr := r.Lstat(row.path)
		f, openErr := r.OpenFile(row.path)
		if openErr == nil {
			f.Close()
		}
		for _, err := range []error{statErr, openErr} {
			var other *OtherSpelling
			switch {
			case row.asked == "":
				if err != nil {
					t.Errorf("%s: %v, want it to be there", row.path, err)
				}
			case !errors.As(err, &other) || *other != OtherSpelling{row.asked, row.found} || !errors.Is(err, fs.ErrNotExist):
				t.Errorf("%s: %v, want that %s is %s", row.path, err, row.asked, row.found)
			}
		}
	}
	_, err := r.Lstat("dir/File")
	if other := (*OtherSpelling)(nil); !errors.As(err, &other) || other.Respelled("dir/File") != "Dir/File" {
		t.Errorf("dir/File respelled: %v", err)
	}
	if _, err := r.Lstat("Dir/nothing"); !errors.Is(err, fs.ErrNotExist) || errors.As(err, new(*OtherSpelling)) {
		t.Errorf("where nothing is: %v", err)
	}
	if err := r.Move("test", "Dir/File", "Dir/FILE"); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a move onto its own name spelled otherwise: %v, want that it exists", err)
	}
	for what, err := range map[string]error{
		"exchange": r.Exchange("test", "own/File", "Dir/FILE"),
		"move":     r.Move("test", "Dir/FILE", "moved"),
		"remove":   r.Remove("test", "Dir/FILE"),
		"rmdir":    r.RemoveDir("test", "dir"),
	} {
		if !errors.As(err, new(*OtherSpelling)) {
			t.Errorf("%s of a name spelled otherwise: %v, want that it is not there", what, err)
		}
	}
	if err := r.Mkdir("test", "dir/x", 0o755); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a directory below a name spelled otherwise: %v, want that it does not exist", err)
	}
}

// What is remembered of a directory is not believed once it has changed; and nothing is that might change again without
// its times telling.
func TestExactNamesAreFresh(t *testing.T) {
	level.E2E(t)
	for _, rest := range []time.Duration{0, time.Hour} {
		t.Run(rest.String(), func(t *testing.T) { testFresh(t, rest) })
	}
}

func testFresh(t *testing.T, rest time.Duration) {
	dir, r := folding(t, casefoldfs.Options{})
	r.spelled.minAge = rest
	in := func(name string) string { return filepath.Join(dir, name) }
	if err := os.WriteFile(in("name"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for i := range 50 {
		from, to := "name", "NAME"
		if i%2 == 1 {
			from, to = to, from
		}
		if _, err := r.Lstat(from); err != nil {
			t.Fatalf("round %d: %v", i, err)
		}
		for before, now := ctime(t, r), int64(0); rest == 0 && now <= before; now = ctime(t, r) { // the clock of files has ticked
			if err := errors.Join(os.Mkdir(in("tick"), 0o755), os.Remove(in("tick"))); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(os.Rename(in(from), in("through")), os.Rename(in("through"), in(to))); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Lstat(from); err == nil {
			t.Fatalf("round %d: %s is there, want %s", i, from, to)
		}
	}
	if remembered := r.spelled.dirs["."].atRest; remembered != (rest == 0) {
		t.Errorf("a directory that changed a moment ago is remembered: %v", remembered)
	}
}

// A directory that is being filled is not listed for each file in it.
func TestExactNamesWhileADirectoryFills(t *testing.T) {
	level.E2E(t)
	dir, r := folding(t, casefoldfs.Options{})
	r.spelled.minAge = time.Hour
	const files = 20
	for i := range files {
		_, err := r.Lstat(fmt.Sprint("f", i))
		wantError(t, "Lstat", err, fs.ErrNotExist)
		write(t, fmt.Sprint(dir, "/f", i), "")
	}
	if n := r.spelled.listings.Load(); n > 0 {
		t.Errorf("%d listings for names that do not exist, want none", n)
	}
	last, err := r.Lstat(fmt.Sprint("f", files-1))
	for must(t, err); ctime(t, r) <= last.CTime; {
		must(t, errors.Join(os.Mkdir(dir+"/tick", 0o755), os.Remove(dir+"/tick")))
	}
	for i := range files {
		_, err := r.Lstat(fmt.Sprint("f", i))
		must(t, err)
		write(t, fmt.Sprint(dir, "/g", i), "")
	}
	if n := r.spelled.listings.Load(); n > 2 {
		t.Errorf("%d listings for %d files, want at most 2", n, files)
	}
}

// After a disk is pulled, the kernel still answers lookups from its cache, also for a name that has another spelling.
func TestExactNamesWithoutAListing(t *testing.T) {
	level.E2E(t)
	for failAt := 1; failAt <= 3; failAt++ {
		dir, r := folding(t, casefoldfs.Options{})
		must(t, os.Mkdir(dir+"/New", 0o755))
		open, calls := r.spelled.open, 0
		r.spelled.open = func(root int, path string, flags int, perm uint32) (int, error) {
			if calls++; calls >= failAt {
				return -1, syscall.ENOTCONN
			}
			return open(root, path, flags, perm)
		}
		_, err := r.Lstat("new")
		wantError(t, fmt.Sprint("Lstat, if the disk fails at step ", failAt), err, syscall.ENOTCONN)
	}
}

// ctime returns when the root of r last changed.
func ctime(t *testing.T, r *Root) int64 {
	t.Helper()
	info, err := r.Info()
	if err != nil {
		t.Fatal(err)
	}
	return info.CTime
}

func TestFoldsNamesNot(t *testing.T) {
	dir := t.TempDir()
	r, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	must(t, r.Mkdir("test", "own", 0o755))
	folds, err := r.FoldsNames("test", "own")
	if must(t, err); folds {
		t.Skip("this file system folds names itself")
	}
	if left, err := os.ReadDir(dir + "/own"); err != nil || len(left) > 0 {
		t.Errorf("%v is left, %v", left, err)
	}
}
