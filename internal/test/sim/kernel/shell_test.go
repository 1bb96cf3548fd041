//go:build linux && (amd64 || arm64)

package kernel

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// A shell makes system calls with Go values, on a simulated kernel or on the real one.
type shell struct {
	t       testing.TB
	syscall func(uintptr, [6]uintptr) (uintptr, errno, bool)
	dir     string // relative paths start here
	dirfd   int
	kept    [6]any // moves a call's arguments to the heap, where they do not move
}

func realSyscall(trap uintptr, a [6]uintptr) (uintptr, errno, bool) {
	r, _, err := unix.Syscall6(trap, a[0], a[1], a[2], a[3], a[4], a[5])
	return r, err, true
}

func newShell(t testing.TB, syscall func(uintptr, [6]uintptr) (uintptr, errno, bool), dir string) *shell {
	s := &shell{t: t, syscall: syscall, dir: dir}
	s.dirfd = s.must(unix.SYS_OPENAT, unix.AT_FDCWD, dir, unix.O_DIRECTORY)
	return s
}

// mount returns a new disk of a new kernel, and a user's shell on it.
func mount(t testing.TB, seed uint64, o DiskOptions) (*Disk, *shell) {
	d := New(Options{Seed: seed}).Mount("m", o)
	return d, user(t, d)
}

func user(t testing.TB, d *Disk) *shell { return newShell(t, d.kernel.Syscall, d.Path()) }

func (s *shell) call(trap uintptr, values ...any) (int, errno) {
	var a [6]uintptr
	for i, value := range values {
		if text, ok := value.(string); ok {
			value = append([]byte(text), 0)
		}
		s.kept[i] = value
		switch v := reflect.ValueOf(value); {
		case v.CanInt():
			a[i] = uintptr(v.Int())
		case v.CanUint():
			a[i] = uintptr(v.Uint())
		default:
			a[i] = v.Pointer()
		}
	}
	r, err, handled := s.syscall(trap, a)
	if !handled {
		s.t.Fatalf("%s%v was left to the real kernel", services[trap].name, values)
	}
	return int(r), err
}

func (s *shell) must(trap uintptr, values ...any) int {
	s.t.Helper()
	r, err := s.call(trap, values...)
	if err != 0 {
		s.t.Fatalf("%s: %v", services[trap].name, err)
	}
	return r
}

func (s *shell) fails(want errno, trap uintptr, values ...any) {
	s.t.Helper()
	if _, err := s.call(trap, values...); err != want {
		s.t.Fatalf("%s: error %q, want %q", services[trap].name, unix.ErrnoName(err), unix.ErrnoName(want))
	}
}

func (s *shell) open(path string, flags int) int {
	s.t.Helper()
	return s.must(unix.SYS_OPENAT, s.dirfd, path, flags, 0o644)
}

// write replaces the content of a file, and leaves it open.
func (s *shell) write(path, content string) (fd int) {
	s.t.Helper()
	fd = s.open(path, unix.O_RDWR|unix.O_CREAT|unix.O_TRUNC)
	s.must(unix.SYS_WRITE, fd, content, len(content))
	return fd
}

// read returns the content of a file, or the name of the error.
func (s *shell) read(path string, flags int) string {
	fd, err := s.call(unix.SYS_OPENAT, s.dirfd, path, flags)
	if err != 0 {
		return unix.ErrnoName(err)
	}
	defer s.must(unix.SYS_CLOSE, fd)
	var st unix.Stat_t
	s.must(unix.SYS_FSTAT, fd, &st)
	b := make([]byte, st.Size+1)
	return string(b[:s.must(unix.SYS_READ, fd, b, len(b))])
}

func (s *shell) stat(path string) (st unix.Stat_t) {
	s.t.Helper()
	s.must(unix.SYS_NEWFSTATAT, s.dirfd, path, &st, unix.AT_SYMLINK_NOFOLLOW)
	return st
}

// list returns the names in a directory in the kernel's order, without the dots. It reads a few at a time.
func (s *shell) list(path string) (names []string, err errno) {
	fd, err := s.call(unix.SYS_OPENAT, s.dirfd, path, unix.O_DIRECTORY)
	if err != 0 {
		return nil, err
	}
	defer s.must(unix.SYS_CLOSE, fd)
	for b := make([]byte, 100); ; {
		n := s.must(unix.SYS_GETDENTS64, fd, b, len(b))
		if n == 0 {
			return names, 0
		}
		_, _, names = unix.ParseDirent(b[:n], -1, names)
	}
}

func (s *shell) names(path string) string {
	s.t.Helper()
	names, err := s.list(path)
	if err != 0 {
		s.t.Fatalf("list %s: %v", path, err)
	}
	return strings.Join(names, " ")
}

// watch returns a new instance of inotify that watches the shell's directory.
func (s *shell) watch(mask int) (fd int) {
	fd = s.must(unix.SYS_INOTIFY_INIT1, unix.IN_NONBLOCK)
	s.must(unix.SYS_INOTIFY_ADD_WATCH, fd, s.dir, mask)
	return fd
}

// events takes the events of an instance of inotify, each as WATCH:MASK:NAME. A "+" marks one that has the cookie of
// the one before.
func (s *shell) events(fd int) (events []string) {
	var last uint32
	for buf := make([]byte, 512); ; {
		n, err := s.call(unix.SYS_READ, fd, buf, len(buf))
		if err != 0 {
			return events
		}
		for b := buf[:n]; len(b) > 0; {
			field := func(i int) uint32 { return binary.NativeEndian.Uint32(b[4*i:]) }
			end := unix.SizeofInotifyEvent + field(3)
			e := fmt.Sprintf("%d:%x:%s", int32(field(0)), field(1), unix.ByteSliceToString(b[unix.SizeofInotifyEvent:end]))
			if field(2) != 0 && field(2) == last {
				e += "+"
			}
			events, last, b = append(events, e), field(2), b[end:]
		}
	}
}

func expect[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %#v, want %#v", what, got, want)
	}
}
