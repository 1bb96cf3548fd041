package safefs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// eachOpener runs a test with each way of resolving paths that the platform has.
func eachOpener(t *testing.T, test func(t *testing.T, r *Root, dir string)) {
	t.Helper()
	for _, way := range openers {
		t.Run(way.name, func(t *testing.T) {
			dir := t.TempDir()
			test(t, openTest(t, dir, way.open), dir)
		})
	}
}

type namedOpener struct {
	name string
	open opener
}

func openTest(t testing.TB, dir string, open opener) *Root {
	t.Helper()
	r, err := openRoot(dir, open)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(); err != nil && !errors.Is(err, fs.ErrClosed) {
			t.Error(err)
		}
		if n := r.users.count.Load() - closedFlag; n != 0 {
			t.Errorf("%d calls still hold the closed root", n)
		}
	})
	return r
}

// write makes a file, and the directories above it, behind the back of the Root.
func write(t testing.TB, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantContent(t testing.TB, path, want string) {
	t.Helper()
	got, err := os.ReadFile(path)
	if err != nil || string(got) != want {
		t.Errorf("content of %s = %q, %v, want %q", path, got, err, want)
	}
}

func wantError(t testing.TB, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: error = %v, want %v", what, got, want)
	}
}

func TestClosed(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		must(t, r.Close())
		for name, op := range operations(r) {
			wantError(t, name, op(), fs.ErrClosed)
		}
		wantError(t, "Close", r.Close(), fs.ErrClosed)
		wantError(t, "SyncFS", r.SyncFS(), fs.ErrClosed)
		wantError(t, "InPlace", r.InPlace(), fs.ErrClosed)
		_, err := r.Free()
		wantError(t, "Free", err, fs.ErrClosed)
		_, err = r.Lstat("file")
		wantError(t, "Lstat", err, fs.ErrClosed)
		_, err = r.OpenFile("file")
		wantError(t, "OpenFile", err, fs.ErrClosed)
		_, err = r.ReadDir(".")
		wantError(t, "ReadDir", err, fs.ErrClosed)
	})
}

// A store's upload, a mount or a command may still read a folder while its replica closes the root.
func TestCloseDuringACall(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/file", "content")
	var r *Root
	r = openTest(t, dir, func(root int, path string, flags int, perm uint32) (int, error) {
		if path == "file" && r.Close() == nil {
			openTest(t, t.TempDir(), openBeneath) // it would get the number of a closed descriptor
		}
		return openBeneath(root, path, flags, perm)
	})
	fd, err := r.open(r.fd, "file", os.O_RDONLY, 0)
	must(t, err)
	must(t, closeFD(fd))
	_, err = r.Open("file")
	wantError(t, "Open after Close", err, fs.ErrClosed)
}

func TestInPlaceOfRelativePath(t *testing.T) {
	dir := t.TempDir()
	must(t, os.Mkdir(dir+"/root", 0o755))
	t.Chdir(dir)
	r := openTest(t, "root", openBeneath)
	t.Chdir(t.TempDir())
	if err := r.InPlace(); err != nil {
		t.Errorf("after a change of directory: error = %v, want nil", err)
	}
}

func TestReadDir(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		want := []string{}
		for i := range 700 { // more than one buffer
			name := strings.Repeat("n", 60) + string(rune('a'+i%26)) + strings.Repeat("x", i/26)
			write(t, dir+"/many/"+name, "")
			want = append(want, name)
		}
		entries, err := r.ReadDir("many")
		must(t, err)
		got := []string{}
		for _, e := range entries {
			got = append(got, e.Name)
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("ReadDir gave %d names, want %d", len(got), len(want))
		}
		top, err := r.ReadDir(".")
		if err != nil || len(top) != 1 || top[0].Name != "many" {
			t.Errorf("ReadDir(.) = %v, %v, want [many]", top, err)
		}
		_, err = r.ReadDir("many/" + want[0])
		wantError(t, "a file", err, syscall.ENOTDIR)
	})
}

// TestPin has another directory stand where the pinned one stood: until it is pinned again, the old one is meant.
func TestPin(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		write(t, filepath.Join(dir, "tmp/a"), "a")
		must(t, r.Pin("tmp"))
		must(t, r.Move("", "tmp/a", "b"))
		must(t, os.Rename(filepath.Join(dir, "tmp"), filepath.Join(dir, "old")))
		write(t, filepath.Join(dir, "tmp/c"), "c")
		if _, err := r.Lstat("tmp/c"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("before it is pinned again: got %v, want fs.ErrNotExist", err)
		}
		must(t, r.Pin("tmp"))
		must(t, r.Move("", "tmp/c", "c"))
		if err := r.Pin("none"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("Pin of nothing: got %v, want fs.ErrNotExist", err)
		}
	})
}

func wantNoHold(t *testing.T, dir string) {
	t.Helper()
	for path := range snapshot(t, dir) {
		if strings.Contains(path, holdPrefix) {
			t.Errorf("left behind: %s", path)
		}
	}
}

func TestErrorsOfHugePathsAreShort(t *testing.T) {
	r := openTest(t, t.TempDir(), openBeneath)
	huge := strings.Repeat("n/", MaxPath) + "n"
	_, err := r.Lstat(huge)
	wantError(t, "beyond MaxPath", err, errInvalidPath)
	if n := len(err.Error()); n > 1000 {
		t.Errorf("the error for a path of %d bytes is %d bytes long", len(huge), n)
	}
}
