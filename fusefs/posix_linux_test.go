//go:build !386 && !arm

package fusefs

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestPermissionsMatchAPlainDirectory runs commands as other users, in the mount and in a plain directory.
func TestPermissionsMatchAPlainDirectory(t *testing.T) {
	level.E2E(t)
	_, _, dir := mounted(t, fakeFolder{})
	plain := t.TempDir()
	must(t, os.Chmod(filepath.Dir(dir), 0o755))
	acl := func(user byte) []byte { // user::rw-, user:N:rw-, group::---, mask::rw-, other::---
		return []byte{
			2, 0, 0, 0, 1, 0, 6, 0, 255, 255, 255, 255, 2, 0, 6, 0, user, 0, 0, 0, 4, 0, 0, 0, 255, 255, 255, 255,
			16, 0, 6, 0, 255, 255, 255, 255, 32, 0, 0, 0, 255, 255, 255, 255,
		}
	}
	var outputs [2]string
	for i, root := range []string{dir, plain} {
		in := func(name string) string { return filepath.Join(root, name) }
		must(t, os.Chmod(root, 0o777))
		must(t, os.WriteFile(in("closed"), nil, 0))
		must(t, os.WriteFile(in("shared"), nil, 0o600))
		must(t, os.Chown(in("shared"), 0, 56))
		must(t, unix.Setxattr(in("shared"), accessACL, acl(12), 0))
		for _, name := range []string{"inherits", "group"} {
			must(t, os.Mkdir(in(name), 0o777))
			must(t, os.Chmod(in(name), 0o777))
		}
		must(t, unix.Setxattr(in("inherits"), defaultACL, acl(12), 0))
		must(t, os.Chown(in("group"), 0, 78))
		must(t, unix.Chmod(in("group"), 0o2777))
		for _, user := range []syscall.Credential{{Uid: 12, Gid: 34}, {Uid: 90, Gid: 56}} {
			cmd := exec.Command("sh", "-c", `cd "$1"; umask 027; u=$(id -u); cat closed; echo >> shared;
				touch $u inherits/$u group/$u; mkdir d$u group/d$u; stat -c '%n %a %u %g' closed $u */$u d$u group/d$u;
				umask $2; touch same$u inherits/same$u; mkdir group/same$u; stat -c '%n %a' same$u */same$u`,
				"sh", root, fmt.Sprintf("%03o", ownUmask()))
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &user}
			out, err := cmd.CombinedOutput()
			must(t, err)
			outputs[i] += string(out)
		}
	}
	if outputs[0] != outputs[1] {
		t.Errorf("in the mount:\n%s\nin a directory:\n%s", outputs[0], outputs[1])
	}
}

func TestUnnamedFileGetsAName(t *testing.T) {
	level.E2E(t)
	_, store, dir := mounted(t, fakeFolder{})
	fd, err := unix.Open(dir, unix.O_TMPFILE|unix.O_RDWR|unix.O_CLOEXEC, 0o640)
	if errors.Is(err, unix.EOPNOTSUPP) {
		t.Skip("this kernel does not pass O_TMPFILE on")
	}
	must(t, err)
	defer unix.Close(fd)
	_, err = unix.Write(fd, []byte("before "))
	must(t, err)
	must(t, unix.Linkat(unix.AT_FDCWD, fmt.Sprint("/proc/self/fd/", fd), unix.AT_FDCWD, filepath.Join(dir, "f"), unix.AT_SYMLINK_FOLLOW))
	_, err = unix.Write(fd, []byte("after"))
	must(t, err)
	if got, err := os.ReadFile(filepath.Join(store, "f")); string(got) != "before after" {
		safety.Errorf(t, "the folder has %q, %v", got, err)
	}
}

func TestListingHasDotsAndNumbers(t *testing.T) {
	level.E2E(t)
	_, _, dir := mounted(t, fakeFolder{})
	must(t, os.MkdirAll(filepath.Join(dir, "d", "sub"), 0o755))
	fd, err := unix.Open(filepath.Join(dir, "d"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	must(t, err)
	defer unix.Close(fd)
	buf := make([]byte, 4096)
	size, err := unix.Getdents(fd, buf)
	must(t, err)
	var names []string
	for rest := buf[:size]; len(rest) > 0; rest = rest[binary.NativeEndian.Uint16(rest[16:]):] {
		name := unix.ByteSliceToString(rest[19:])
		var st unix.Stat_t
		must(t, unix.Fstatat(fd, name, &st, 0))
		if got := binary.NativeEndian.Uint64(rest); got != st.Ino {
			t.Errorf("%s is listed with the number %d, and has %d", name, got, st.Ino)
		}
		names = append(names, name)
	}
	if got := fmt.Sprint(names); got != "[. .. sub]" {
		t.Errorf("the listing is %s", got)
	}
}

// TestSharedFlocksBecomeExclusive has two holders of a shared lock ask for the exclusive one. flock gives up the old
// one.
func TestSharedFlocksBecomeExclusive(t *testing.T) {
	level.E2E(t)
	_, _, dir := mounted(t, fakeFolder{})
	var files [2]*os.File
	for i := range files {
		f, err := os.Create(filepath.Join(dir, "f"))
		must(t, err)
		must(t, unix.Flock(int(f.Fd()), unix.LOCK_SH))
		files[i] = f
	}
	done := make(chan error)
	for _, f := range files {
		go func() {
			err := error(unix.EINTR)
			for err == unix.EINTR {
				err = unix.Flock(int(f.Fd()), unix.LOCK_EX)
			}
			done <- errors.Join(err, f.Close())
		}()
	}
	must(t, errors.Join(<-done, <-done))
}

// TestOpenNeverFailsWhileAFileIsReplaced replaces a file in the folder as fast as can be.
func TestOpenNeverFailsWhileAFileIsReplaced(t *testing.T) {
	level.E2E(t)
	_, store, dir := mounted(t, fakeFolder{})
	replace := func() error {
		return errors.Join(os.WriteFile(filepath.Join(store, "new"), []byte("whole"), 0o644), os.Rename(filepath.Join(store, "new"), filepath.Join(store, "f")))
	}
	must(t, replace())
	var over atomic.Bool
	ended := make(chan error)
	go func() {
		var err error
		for err == nil && !over.Load() {
			err = replace()
		}
		ended <- err
	}()
	defer func() { over.Store(true); must(t, <-ended) }()
	for range 2000 {
		if got, err := os.ReadFile(filepath.Join(dir, "f")); string(got) != "whole" {
			t.Fatalf("read %q, %v", got, err)
		}
	}
}

// TestDirectoryWithoutADescriptorIsNotMixedUp has a directory be replaced that the mount could not keep open.
func TestDirectoryWithoutADescriptorIsNotMixedUp(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, fakeFolder{})
	m.pinned.Add(m.maxPinned)
	must(t, os.Mkdir(filepath.Join(dir, "d"), 0o755))
	fd, err := unix.Open(filepath.Join(dir, "d"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	must(t, err)
	defer unix.Close(fd)
	must(t, os.Rename(filepath.Join(store, "d"), filepath.Join(store, "old")))
	must(t, os.Mkdir(filepath.Join(store, "d"), 0o755))
	must(t, os.WriteFile(filepath.Join(store, "d", "work"), nil, 0o644))
	if err := unix.Unlinkat(fd, "work", 0); err == nil {
		t.Error("a file of the new directory was deleted through the old one")
	}
}

// A preemptedFolder has a peer that creates each file first, and keeps it locked.
type preemptedFolder struct {
	fakeFolder
	store *atomic.Pointer[string]
}

func (f preemptedFolder) Acquire(_ context.Context, c Claim) (PathLock, error) {
	return nil, errors.Join(ErrHeld, os.WriteFile(filepath.Join(*f.store.Load(), c.Paths[0]), nil, 0o644))
}

// TestCreateOpensAFileThatAPeerHasCreatedAndLocked is two machines that run flock(1) on a new file.
func TestCreateOpensAFileThatAPeerHasCreatedAndLocked(t *testing.T) {
	level.E2E(t)
	folder := preemptedFolder{store: new(atomic.Pointer[string])}
	_, store, dir := mounted(t, folder)
	folder.store.Store(&store)
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o644)
	must(t, err)
	f.Close()
	if _, err := os.OpenFile(filepath.Join(dir, "other"), os.O_CREATE|os.O_EXCL, 0o644); !errors.Is(err, unix.EEXIST) {
		t.Errorf("with O_EXCL: got %v, want %v", err, unix.EEXIST)
	}
}

// TestFileInTheHistoryRefusesWrites moves open files to the history, as the folder does for a peer's deletion.
func TestFileInTheHistoryRefusesWrites(t *testing.T) {
	level.E2E(t)
	for _, row := range []struct {
		name    string
		removed string // in the mount, before the move
		moved   string
		expires bool
		want    error
	}{
		{name: "the file", moved: "d/f", want: unix.ESTALE},
		{name: "its directory", moved: "d", want: unix.ESTALE},
		{name: "and it expires", moved: "d/f", expires: true, want: unix.ESTALE},
		{name: "the directory of a scratch file", removed: "d/f", moved: "d"},
	} {
		t.Run(row.name, func(t *testing.T) {
			_, store, dir := mounted(t, fakeFolder{}, "ESTALE")
			old := filepath.Join(store, marker, "history", "old")
			must(t, os.MkdirAll(filepath.Dir(old), 0o755))
			must(t, os.Mkdir(filepath.Join(dir, "d"), 0o755))
			f, err := os.Create(filepath.Join(dir, "d/f"))
			must(t, err)
			defer f.Close()
			_, err = f.WriteString("before")
			must(t, err)
			if row.removed != "" {
				must(t, os.Remove(filepath.Join(dir, row.removed)))
			}
			must(t, os.Rename(filepath.Join(store, row.moved), old))
			if row.expires {
				must(t, os.Remove(old))
			}
			_, err = f.WriteString(" after")
			for call, got := range map[string]error{"write": err, "ftruncate": f.Truncate(6), "fsync": f.Sync()} {
				if !errors.Is(got, row.want) {
					t.Errorf("%s: got %v, want %v", call, got, row.want)
				}
			}
			got := make([]byte, 6)
			if _, err := f.ReadAt(got, 0); err != nil || string(got) != "before" {
				safety.Errorf(t, "read: got %q, %v, want the old content", got, err)
			}
		})
	}
}
