//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
)

func holdsText(path, want string) error {
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		return fmt.Errorf("%s holds %q, %v, want %q", path, got, err, want)
	}
	return nil
}

// redirect opens a file as a shell does for ">file".
func redirect(t *testing.T, path string) *os.File {
	t.Helper()
	first, err := unix.Open(path, unix.O_WRONLY|unix.O_CREAT|unix.O_TRUNC|unix.O_CLOEXEC, 0o644)
	must(t, err)
	fd, err := unix.FcntlInt(uintptr(first), unix.F_DUPFD_CLOEXEC, 0)
	must(t, errors.Join(err, unix.Close(first)))
	f := os.NewFile(uintptr(fd), path)
	t.Cleanup(func() { f.Close() })
	return f
}

// awaitReleased waits until the mount has handled the release of each handle.
func awaitReleased(t *testing.T, m *Mount) {
	t.Helper()
	until(t, func() error {
		if len(m.handles.all()) > 0 {
			return errors.New("a handle is open")
		}
		return nil
	})
}

func TestRewriteIsWithheldUntilItIsDone(t *testing.T) {
	level.E2E(t)
	for name, finish := range map[string]func(*os.File) error{
		"close":  (*os.File).Close,
		"fsync":  (*os.File).Sync,
		"rename": func(f *os.File) error { return os.Rename(f.Name(), f.Name()+"2") },
	} {
		t.Run(name, func(t *testing.T) {
			m, store, dir := mounted(t, fakeFolder{})
			stored, shown := filepath.Join(store, "f"), filepath.Join(dir, "f")
			must(t, os.WriteFile(stored, []byte("the old content"), 0o644))
			f := redirect(t, shown)
			must(t, errors.Join(holdsText(stored, "the old content"), holdsText(shown, "")))

			_, err := f.WriteString("new")
			must(t, errors.Join(err, holdsText(shown, "new")))
			info, err := os.Stat(stored)
			must(t, err)
			done := make(chan struct{})
			if !m.Rewrites(info.Sys().(*syscall.Stat_t).Ino, func() { close(done) }) {
				t.Fatal("the folder may read the unfinished file")
			}
			must(t, finish(f))
			select {
			case <-done:
			case <-time.After(rewritePause - time.Second):
				t.Error("the file is still withheld")
			}
		})
	}
}

func TestRewriteWithoutOutputTruncatesAtClose(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, fakeFolder{})
	stored, shown := filepath.Join(store, "f"), filepath.Join(dir, "f")
	must(t, os.WriteFile(stored, []byte("old"), 0o644))
	must(t, redirect(t, shown).Close())
	awaitReleased(t, m)
	must(t, holdsText(stored, ""))
	if len(m.flushed.all()) > 0 {
		t.Error("the next change waits for a release that has come")
	}

	must(t, os.WriteFile(stored, []byte("old"), 0o644))
	f := redirect(t, shown)
	must(t, os.WriteFile(stored, []byte("written later"), 0o644))
	must(t, f.Close())
	awaitReleased(t, m)
	m.Settle(t.Context())
	must(t, errors.Join(holdsText(stored, "written later"), holdsText(shown, "written later")))
}

func TestOutputOfALogIsSent(t *testing.T) {
	for _, c := range []struct {
		age, last time.Duration
		bytes     int64
		withheld  bool
	}{
		{age: 4 * time.Second, bytes: 10, withheld: true},
		{age: 6 * time.Second, bytes: 10},
		{age: 9 * time.Second, last: 8 * time.Second, bytes: 100, withheld: true},
		{age: 11 * time.Second, last: 10 * time.Second, bytes: 100},
		{age: time.Minute, last: time.Minute, bytes: 100 << 20, withheld: true},
		{age: time.Hour, last: time.Hour, bytes: 1 << 40},
	} {
		o := &output{since: time.Now().Add(-c.age)}
		o.last.Store(int64(c.last))
		o.bytes.Store(c.bytes)
		if got := o.left() > 0; got != c.withheld {
			t.Errorf("%+v: withheld is %v", c, got)
		}
	}
}

// A contestedFolder has a peer that holds every lock, until it is freed.
type contestedFolder struct {
	fakeFolder
	free atomic.Bool
}

func (c *contestedFolder) Acquire(context.Context, Claim) (PathLock, error) {
	if c.free.Load() {
		return localHold{}, nil
	}
	return nil, ErrHeld
}

// TestPeersLockFileOpensWithoutBeingTruncated opens a lock file with O_TRUNC into which its holder has written its
// process ID.
func TestPeersLockFileOpensWithoutBeingTruncated(t *testing.T) {
	level.E2E(t)
	folder := new(contestedFolder)
	m, store, dir := mounted(t, folder, "EBUSY")
	stored, shown := filepath.Join(store, "f"), filepath.Join(dir, "f")
	must(t, os.WriteFile(stored, []byte("123456"), 0o644))
	for want, try := range map[error]func(*os.File) error{
		unix.EAGAIN: func(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) },
		unix.EBUSY:  func(f *os.File) error { _, err := f.WriteString("7"); return err },
	} {
		folder.free.Store(false)
		f := redirect(t, shown)
		if err := try(f); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		folder.free.Store(true)
		must(t, f.Close())
		awaitReleased(t, m)
		m.Settle(t.Context())
		must(t, errors.Join(holdsText(stored, "123456"), holdsText(shown, "123456")))
	}

	folder.free.Store(false)
	f := redirect(t, shown)
	folder.free.Store(true)
	must(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
	_, err := f.WriteString("7")
	must(t, errors.Join(err, holdsText(stored, "7")))
}

// A recordingFolder lists the paths that fsync waits for.
type recordingFolder struct {
	fakeFolder
	mu     sync.Mutex
	synced []string
}

func (r *recordingFolder) Sync(_ context.Context, paths []string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.synced = append(r.synced, paths...)
	return nil
}

func TestFsyncOfADirectoryWaitsForItsNames(t *testing.T) {
	level.E2E(t)
	folder := new(recordingFolder)
	_, store, dir := mounted(t, folder)
	at := func(name string) string { return filepath.Join(dir, name) }
	fsync := func(name string, want ...string) {
		t.Helper()
		f, err := os.Open(at(name))
		must(t, err)
		must(t, errors.Join(f.Sync(), f.Close()))
		folder.mu.Lock()
		defer folder.mu.Unlock()
		if slices.Sort(folder.synced); !slices.Equal(folder.synced, want) {
			t.Errorf("fsync of %s has waited for %q, want %q", name, folder.synced, want)
		}
		folder.synced = nil
	}
	for _, name := range []string{"gone", "old", "untouched"} {
		must(t, os.WriteFile(filepath.Join(store, name), nil, 0o644))
	}
	must(t, errors.Join(os.Mkdir(at("d"), 0o755), os.Remove(at("gone")), os.Rename(at("old"), at("d/new")), os.WriteFile(at("f"), nil, 0o644)))
	fsync("f", "f")
	fsync(".", "d", "gone", "old")
	fsync(".")
	fsync("d", "d/new")
}
