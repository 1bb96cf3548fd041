//go:build !portable

package safefs

import (
	"errors"
	"maps"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
)

func TestReadDirKinds(t *testing.T) {
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	write(t, dir+"/file", "x")
	must(t, os.Mkdir(dir+"/dir", 0o755))
	must(t, os.Symlink("x", dir+"/link"))
	must(t, unix.Mkfifo(dir+"/fifo", 0o600))
	entries, err := r.ReadDir(".")
	must(t, err)
	got := map[string]Kind{}
	for _, e := range entries {
		got[e.Name] = e.Kind
	}
	if want := map[string]Kind{"file": File, "dir": Dir, "link": Symlink, "fifo": Other}; !maps.Equal(got, want) {
		t.Errorf("ReadDir = %v, want %v", got, want)
	}
}

func TestBusyWriting(t *testing.T) {
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	write(t, dir+"/file", "x")
	want := func(when string, want bool) {
		t.Helper()
		if got, err := r.BusyWriting("file"); got != want || err != nil {
			t.Errorf("%s: BusyWriting = %v, %v, want %v", when, got, err, want)
		}
	}
	if _, err := r.BusyWriting("file"); errors.Is(err, unix.EINVAL) {
		level.Unable(t, "this file system has no leases")
	}
	want("at rest", false)
	w, err := os.OpenFile(dir+"/file", os.O_WRONLY, 0)
	must(t, err)
	want("open for writing", true)
	must(t, w.Close())
	want("closed again", false)
	f, err := r.OpenFile("file")
	must(t, err)
	defer f.Close()
	if kind, err := unix.FcntlInt(f.Fd(), unix.F_GETLEASE, 0); err != nil || kind != unix.F_UNLCK {
		t.Errorf("lease afterwards = %d, %v, want none", kind, err)
	}
	must(t, unix.Mkfifo(dir+"/fifo", 0o600))
	for _, path := range []string{"missing", "fifo", "."} {
		if busy, err := r.BusyWriting(path); err == nil || busy {
			t.Errorf("BusyWriting(%q) = %v, %v, want an error", path, busy, err)
		}
	}
}

func TestChmodByProc(t *testing.T) {
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	write(t, dir+"/file", "x")
	must(t, os.Symlink("file", dir+"/link"))
	must(t, r.on("t", "file", func(p nameInDir) error { return p.chmodByProc(0o4711) }))
	if info, err := r.Lstat("file"); err != nil || info.Mode != 0o4711 {
		t.Errorf("mode = %o, %v, want 4711", info.Mode, err)
	}
	for name, chmod := range map[string]func(p nameInDir) error{
		"fchmodat2": func(p nameInDir) error { return p.chmod(0o600) },
		"proc":      func(p nameInDir) error { return p.chmodByProc(0o600) },
	} {
		wantError(t, name+" of a link", r.on("t", "link", chmod), errors.ErrUnsupported)
	}
}
