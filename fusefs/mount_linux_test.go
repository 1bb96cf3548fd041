//go:build !386 && !arm

package fusefs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/fusefs/incidents"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// A fakeFolder is a folder that nobody else has.
type fakeFolder struct{ Folder }

func (fakeFolder) Acquire(context.Context, Claim) (PathLock, error)       { return localHold{}, nil }
func (fakeFolder) Opens(int)                                              {}
func (fakeFolder) Written(int, int64, int64)                              {}
func (fakeFolder) MakeRoom(context.Context, int64, error) bool            { return false }
func (fakeFolder) Wrote(string)                                           {}
func (fakeFolder) Sync(context.Context, []string) error                   { return nil }
func (fakeFolder) Renamed(string, string)                                 {}
func (fakeFolder) ExpectsNothing() bool                                   { return true }
func (fakeFolder) WouldIgnore(string, string) bool                        { return false }
func (fakeFolder) InTransfer(context.Context, []string) ([]string, error) { return nil, nil }
func (fakeFolder) SetView(View)                                           {}

// mounted mounts a new folder, and returns both.
func mounted(t *testing.T, folder Folder, expected ...string) (m *Mount, store, dir string) {
	t.Helper()
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		level.Unable(t, "needs root and /dev/fuse")
	}
	store, dir = t.TempDir(), t.TempDir()
	o := Options{Dir: dir, BackingDir: store, Folder: folder, AllowOther: true, WriteWait: time.Hour, NameWait: time.Hour}
	return mountedWith(t, o, expected...), store, dir
}

// mountedWith mounts a folder for use by this process. A mount that hangs is cut off, or nothing would ever end it.
// An incident fails the test, unless its result is expected.
func mountedWith(t *testing.T, o Options, expected ...string) *Mount {
	t.Helper()
	o.Log = slog.New(slog.DiscardHandler)
	o.Incidents = incidents.New(o.Log)
	m, err := New(o)
	must(t, err)
	must(t, m.server.WaitMount()) // turns off poll requests, which Go's runtime would wait for in os.Open
	stop := cutOffAfter(t, o.Dir, 2*time.Minute)
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
		stop()
		for _, i := range m.o.Incidents.Latest() {
			if !slices.Contains(expected, i.Result) {
				t.Errorf("unexpected incident: %s: %s: %s", i.Path, i.Result, i.Cause)
			}
		}
	})
	return m
}

// A daemon that is killed during a request to its own mount never exits. Any access makes the kernel ask for the root's
// attributes, and until then it has no time for the root.
func TestMountingMakesNoRequestToTheMount(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, fakeFolder{})
	must(t, m.Close())
	m, err := New(Options{Dir: dir, BackingDir: store, Folder: fakeFolder{}, Log: m.o.Log, Incidents: m.o.Incidents})
	must(t, err)
	defer m.Close()
	var st unix.Statx_t
	must(t, unix.Statx(unix.AT_FDCWD, dir, unix.AT_STATX_DONT_SYNC, unix.STATX_MTIME, &st))
	if st.Mtime.Sec != 0 {
		t.Error("the kernel has the root's attributes, so New has accessed its own mount")
	}
}

// cutOffAfter has all requests to a mount fail once it has taken too long.
func cutOffAfter(t *testing.T, dir string, most time.Duration) (stop func() bool) {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		t.Fatal(err)
	}
	return time.AfterFunc(most, func() {
		t.Errorf("%s hangs", dir)
		_ = os.WriteFile("/sys/fs/fuse/connections/"+strconv.Itoa(int(unix.Minor(st.Dev)))+"/abort", []byte("1"), 0)
	}).Stop
}

func until(t *testing.T, f func() error) {
	t.Helper()
	var err error
	for begun := time.Now(); time.Since(begun) < time.Minute; time.Sleep(time.Millisecond) {
		if err = f(); err == nil {
			return
		}
	}
	t.Fatal(err)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestChangesInThePlainFolderInvalidateTheCache changes all that the kernel keeps behind its back.
func TestChangesInThePlainFolderInvalidateTheCache(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, fakeFolder{})
	in := func(name string) string { return filepath.Join(dir, name) }
	content := func(name, want string) func() error {
		return func() error {
			if got, err := os.ReadFile(in(name)); err != nil || string(got) != want {
				return fmt.Errorf("%s holds %q, %v, want %q", name, got, err, want)
			}
			return nil
		}
	}
	for _, sub := range []string{"", "sub"} {
		at := func(name string) string { return filepath.Join(store, sub, name) }
		name := func(name string) string { return filepath.Join(sub, name) }
		must(t, os.MkdirAll(filepath.Join(store, sub), 0o755))
		until(t, func() error { _, err := os.Stat(in(sub)); return err })
		if _, err := os.Stat(in(name("f"))); !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		must(t, os.WriteFile(at("f"), []byte("one"), 0o644))
		until(t, content(name("f"), "one"))
		must(t, os.WriteFile(at("f"), []byte("longer"), 0o644))
		until(t, content(name("f"), "longer"))
		must(t, os.WriteFile(at("g"), []byte("another"), 0o644))
		must(t, os.Rename(at("g"), at("f")))
		until(t, content(name("f"), "another"))
		if got, err := os.ReadDir(in(sub)); err != nil || len(got) == 0 {
			t.Fatal(got, err)
		}
		must(t, os.Rename(at("f"), at("h")))
		until(t, content(name("h"), "another"))
		until(t, func() error {
			got, err := os.ReadDir(in(sub))
			if err == nil && (len(got) != 1 || got[0].Name() != "h") {
				err = fmt.Errorf("got %v, want h alone", got)
			}
			return err
		})
		must(t, os.Chmod(at("h"), 0o600))
		until(t, func() error {
			fi, err := os.Stat(in(name("h")))
			if err == nil && fi.Mode() != 0o600 {
				err = fmt.Errorf("got mode %v", fi.Mode())
			}
			return err
		})
		must(t, os.Remove(at("h")))
		until(t, func() error {
			if _, err := os.Stat(in(name("h"))); !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("h: %w, want that it is gone", err)
			}
			return nil
		})
	}
	m.invalidator.mu.Lock()
	defer m.invalidator.mu.Unlock()
	if len(m.invalidator.dirs) != 2 {
		t.Errorf("%d directories are watched, want 2", len(m.invalidator.dirs))
	}
}

// TestChangesAreVisibleAfterSettle has each change be there once the mount says so.
func TestChangesAreVisibleAfterSettle(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, fakeFolder{})
	for i := range 100 {
		name, want := fmt.Sprint("f", i%3), fmt.Sprint("content ", i)
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		if i%2 == 0 {
			must(t, os.WriteFile(filepath.Join(store, name), []byte(want), 0o644))
		} else {
			must(t, os.WriteFile(filepath.Join(store, "new"), []byte(want), 0o644))
			must(t, os.Rename(filepath.Join(store, "new"), filepath.Join(store, name)))
		}
		m.Settle(t.Context())
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(got) != want {
			t.Fatalf("%s holds %q, %v, want %q", name, got, err, want)
		}
	}
}

// TestUsersWriteTakesPrivilegesAway has a user change a program that gives others the rights of root.
func TestUsersWriteTakesPrivilegesAway(t *testing.T) {
	level.E2E(t)
	_, store, dir := mounted(t, fakeFolder{})
	must(t, os.Chmod(filepath.Dir(dir), 0o755))
	for _, command := range []string{"echo more >> %s", "echo new > %s", "truncate -s 1 %s"} {
		path := filepath.Join(store, "f")
		must(t, os.WriteFile(path, []byte("program"), 0o666))
		must(t, os.Chmod(path, 0o777|fs.ModeSetuid|fs.ModeSetgid))
		cmd := exec.Command("sh", "-c", fmt.Sprintf(command, filepath.Join(dir, "f")))
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v %s", command, err, out)
		}
		if fi, err := os.Stat(path); err != nil || fi.Mode() != 0o777 {
			t.Errorf("%s: the mode is %v, %v, want 0777", command, fi.Mode(), err)
		}
	}
}

// TestCloseReturnsWhileAContainerHasTheMount ends a mount that is in another namespace, too, where it goes on.
func TestCloseReturnsWhileAContainerHasTheMount(t *testing.T) {
	level.E2E(t)
	m, _, _ := mounted(t, fakeFolder{})
	container := exec.Command("sleep", "1000")
	container.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS}
	must(t, container.Start())
	must(t, m.Close())
	must(t, container.Process.Kill())
	_ = container.Wait() // it was killed
	<-m.closed
}

// TestDirectoriesAreSynced does what databases do once they have made a file.
func TestDirectoriesAreSynced(t *testing.T) {
	level.E2E(t)
	_, _, dir := mounted(t, fakeFolder{})
	must(t, os.Mkdir(filepath.Join(dir, "sub"), 0o755))
	for _, path := range []string{dir, filepath.Join(dir, "sub")} {
		f, err := os.Open(path)
		must(t, err)
		must(t, f.Sync())
		must(t, f.Close())
	}
}

// An expiringFolder grants locks that can be lost, and none once another node has them.
type expiringFolder struct {
	fakeFolder
	mu    sync.Mutex
	taken bool // before the folder is used
	held  []*expiringLock
}

type expiringLock struct {
	localHold
	lost atomic.Bool
}

func (h *expiringLock) Valid() bool { return !h.lost.Load() }

func (f *expiringFolder) Acquire(ctx context.Context, c Claim) (PathLock, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.taken {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.Wait, time.Hour))
		defer cancel()
		<-ctx.Done()
		return nil, ErrHeld
	}
	h := &expiringLock{}
	f.held = append(f.held, h)
	return h, nil
}

func (f *expiringFolder) lose() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, h := range f.held {
		h.lost.Store(true)
	}
}

// TestLostLockEndsWriting has the lock of a file be lost while a program has it: the program writes no more until it
// opens the file again.
func TestLostLockEndsWriting(t *testing.T) {
	level.E2E(t)
	folder := &expiringFolder{}
	_, store, dir := mounted(t, folder, "EIO")
	f, err := os.Create(filepath.Join(dir, "f"))
	must(t, err)
	defer f.Close()
	must(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
	_, err = f.WriteString("before")
	must(t, err)
	folder.lose()
	if _, err := f.WriteString(" after"); !errors.Is(err, unix.EIO) {
		safety.Errorf(t, "write under a lock that was lost: got %v, want %v", err, unix.EIO)
	}
	must(t, unix.Flock(int(f.Fd()), unix.LOCK_UN))
	if _, err := f.WriteString(" after"); !errors.Is(err, unix.EIO) {
		t.Errorf("write through what was open then: got %v, want %v", err, unix.EIO)
	}
	if got, err := os.ReadFile(filepath.Join(store, "f")); err != nil || string(got) != "before" {
		t.Errorf("the file holds %q, %v, want what was written before", got, err)
	}
	must(t, os.WriteFile(filepath.Join(dir, "f"), []byte("next"), 0o644))
}

func TestIncidentNamesDeletedFile(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, &expiringFolder{}, "EIO")
	must(t, os.WriteFile(filepath.Join(store, "f"), nil, 0o644))
	f, err := os.Open(filepath.Join(dir, "f"))
	must(t, err)
	defer f.Close()
	const top = 1
	n := m.node(top).child("f")
	must(t, os.Remove(filepath.Join(store, "f")))
	m.answer(n.inode(), errLockLost)
	if got := m.o.Incidents.Latest(); len(got) == 0 || got[0].Path != "f" {
		t.Errorf("got the incidents %v, want the latest to name f", got)
	}
}

// TestNonblockingWriteDoesNotWait has another node hold a file, for longer than this test may take.
func TestNonblockingWriteDoesNotWait(t *testing.T) {
	level.E2E(t)
	_, store, dir := mounted(t, &expiringFolder{taken: true}, "EBUSY")
	must(t, os.WriteFile(filepath.Join(store, "f"), []byte("theirs"), 0o644))
	fd, err := unix.Open(filepath.Join(dir, "f"), unix.O_WRONLY|unix.O_NONBLOCK, 0)
	must(t, err)
	defer unix.Close(fd)
	if _, err := unix.Write(fd, []byte("mine")); !errors.Is(err, unix.EBUSY) {
		t.Errorf("got %v, want %v", err, unix.EBUSY)
	}
}

// TestDirectoryIsListedWhileItChanges deletes what is in a large directory as it is read, as rm -r does.
func TestDirectoryIsListedWhileItChanges(t *testing.T) {
	level.E2E(t)
	_, store, dir := mounted(t, fakeFolder{})
	const files = 1000
	must(t, os.Mkdir(filepath.Join(store, "d"), 0o755))
	for i := range files {
		must(t, os.WriteFile(filepath.Join(store, "d", fmt.Sprint("a file with a rather long name ", i)), nil, 0o644))
	}
	until(t, func() error { _, err := os.Stat(filepath.Join(dir, "d")); return err })
	f, err := os.Open(filepath.Join(dir, "d"))
	must(t, err)
	defer f.Close()
	seen, buf := 0, make([]byte, 600) // less than the kernel asks for at a time
	for {
		size, err := unix.ReadDirent(int(f.Fd()), buf)
		must(t, err)
		if size == 0 {
			break
		}
		_, _, names := unix.ParseDirent(buf[:size], -1, nil)
		for _, name := range names {
			must(t, os.Remove(filepath.Join(dir, "d", name)))
		}
		seen += len(names)
	}
	if seen != files {
		t.Errorf("%d names were listed, want %d", seen, files)
	}
	must(t, os.Remove(filepath.Join(dir, "d")))
}

// TestCacheRecoversFromLostEvents has the mount hear nothing for a while.
func TestCacheRecoversFromLostEvents(t *testing.T) {
	level.E2E(t)
	for _, asked := range []bool{false, true} {
		t.Run(fmt.Sprint("asked for what is new ", asked), func(t *testing.T) { loseEvents(t, asked) })
	}
}

func loseEvents(t *testing.T, asked bool) {
	m, store, dir := mounted(t, fakeFolder{})
	must(t, os.WriteFile(filepath.Join(store, "f"), []byte("old"), 0o644))
	m.Settle(t.Context())
	if asked {
		if _, err := os.Stat(filepath.Join(dir, "new")); !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
	}
	if fi, err := os.Stat(filepath.Join(dir, "f")); err != nil || fi.Size() != 3 { // to read it would have the kernel ask again
		t.Fatal(fi, err)
	}
	swapDirs := func(dirs map[int32]*node) map[int32]*node {
		m.invalidator.mu.Lock()
		defer m.invalidator.mu.Unlock()
		dirs, m.invalidator.dirs = m.invalidator.dirs, dirs
		return dirs
	}
	dirs := swapDirs(make(map[int32]*node))
	must(t, os.WriteFile(filepath.Join(store, "f"), []byte("longer"), 0o644))
	must(t, os.WriteFile(filepath.Join(store, "new"), []byte("new"), 0o644))
	m.Settle(t.Context())
	swapDirs(dirs)
	m.handleEvent(-1, unix.IN_Q_OVERFLOW, "")
	m.Settle(t.Context())
	for name, want := range map[string]int64{"f": 6, "new": 3} {
		if fi, err := os.Stat(filepath.Join(dir, name)); err != nil || fi.Size() != want {
			t.Errorf("%s: got %v, %v, want %d bytes", name, fi, err, want)
		}
	}
}
