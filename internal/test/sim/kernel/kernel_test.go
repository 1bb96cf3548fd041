//go:build linux && (amd64 || arm64)

package kernel

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func TestKill(t *testing.T) {
	d, s := mount(t, 1, DiskOptions{})
	p := d.Start(nil)
	daemon := newShell(t, p.Syscall, d.Path())
	fd, watcher := daemon.write("f", "old"), daemon.watch(unix.IN_DELETE)
	daemon.must(unix.SYS_FLOCK, fd, unix.LOCK_EX)
	address := daemon.must(unix.SYS_MMAP, 0, pageSize, unix.PROT_READ, unix.MAP_SHARED, fd, 0)
	events, reader := s.watch(unix.IN_CLOSE_WRITE), s.open("f", 0)
	s.fails(unix.EAGAIN, unix.SYS_FLOCK, reader, unix.LOCK_EX|unix.LOCK_NB)

	p.Kill()
	s.must(unix.SYS_FLOCK, reader, unix.LOCK_EX|unix.LOCK_NB)
	expect(t, "events", fmt.Sprint(s.events(events)), "[1:8:f]")
	for range d.kernel.Readable(watcher) { // it is closed
	}
	daemon.fails(unix.EIO, unix.SYS_WRITE, fd, "x", 1)
	daemon.fails(unix.EIO, unix.SYS_UNLINKAT, unix.AT_FDCWD, d.Path()+"/f", 0)
	expect(t, "content", s.read("f", 0), "old")
	s.write("f", "new")
	expect(t, "the dead process's map", string(buffer(uintptr(address), 3)), "old")
	daemon.must(unix.SYS_MUNMAP, address, pageSize)
	daemon.must(unix.SYS_CLOSE, fd)
	daemon.fails(unix.EBADF, unix.SYS_CLOSE, fd)
}

func TestBeforeEachCall(t *testing.T) {
	d, s := mount(t, 1, DiskOptions{})
	var calls []string
	var p *Process
	p = d.Start(func(c Call) syscall.Errno {
		calls = append(calls, fmt.Sprintf("%s %d %s", c.Name, c.Kind, c.Path()))
		switch c.Name {
		case "fsync":
			return unix.EIO
		case "mkdirat":
			s.write("d", "the user was first")
		case "renameat":
			p.Kill()
		}
		return 0
	})
	daemon := newShell(t, p.Syscall, d.Path())
	daemon.fails(unix.EIO, unix.SYS_FSYNC, daemon.write("f", "x"))
	daemon.fails(unix.EEXIST, unix.SYS_MKDIRAT, daemon.dirfd, "d", 0o755)
	daemon.fails(unix.EIO, unix.SYS_RENAMEAT, daemon.dirfd, "f", daemon.dirfd, "g")
	daemon.must(unix.SYS_CLOSE, daemon.dirfd)
	expect(t, "past the cache", s.read("f", unix.O_DIRECT), "\x00")
	expect(t, "calls", strings.Join(calls, ", "),
		"openat 0 /sim/m, openat 1 /sim/m/f, write 2 /sim/m/f, fsync 3 /sim/m/f, mkdirat 1 /sim/m/d, renameat 1 /sim/m/g")
}

func TestMapFollowsItsFile(t *testing.T) {
	_, s := mount(t, 1, DiskOptions{})
	fd := s.write("f", "abc")
	view := buffer(uintptr(s.must(unix.SYS_MMAP, 0, 2*pageSize, unix.PROT_READ, unix.MAP_SHARED, fd, 0)), 2*pageSize)
	s.must(unix.SYS_PWRITE64, fd, "xy", 2, pageSize-1)
	expect(t, "after a write", string(view[:3])+string(view[pageSize-1:][:2]), "abcxy")
	s.must(unix.SYS_FTRUNCATE, fd, 2)
	expect(t, "after a truncation", string(view[:3]), "ab\x00")
}

func TestOpenMeetsLease(t *testing.T) {
	_, s := mount(t, 1, DiskOptions{})
	s.must(unix.SYS_CLOSE, s.write("f", ""))
	fd := s.open("f", 0)
	s.must(unix.SYS_FCNTL, fd, unix.F_SETLEASE, unix.F_RDLCK)
	s.open("f", unix.O_NONBLOCK)
	s.fails(unix.EAGAIN, unix.SYS_OPENAT, s.dirfd, "f", unix.O_WRONLY|unix.O_NONBLOCK)
	s.open("f", unix.O_WRONLY)
	s.must(unix.SYS_FCNTL, fd, unix.F_SETLEASE, unix.F_UNLCK)
}

func TestWriteLeaseTellsOfAnOpen(t *testing.T) {
	_, s := mount(t, 1, DiskOptions{})
	fd := s.write("f", "")
	s.must(unix.SYS_FCNTL, fd, unix.F_SETLEASE, unix.F_WRLCK)
	expect(t, "the lease", s.must(unix.SYS_FCNTL, fd, unix.F_GETLEASE), unix.F_WRLCK)
	s.open("f", 0)
	expect(t, "the lease after an open", s.must(unix.SYS_FCNTL, fd, unix.F_GETLEASE), unix.F_UNLCK)
	s.fails(unix.EAGAIN, unix.SYS_FCNTL, fd, unix.F_SETLEASE, unix.F_WRLCK)
}

func TestInotifyWakesAndOverflows(t *testing.T) {
	d, s := mount(t, 1, DiskOptions{MaxEvents: 2, MaxWatches: 1})
	fd := s.watch(unix.IN_CREATE)
	expect(t, "tokens at first", len(d.kernel.Readable(fd)), 0)
	for name := range strings.SplitSeq("abcd", "") {
		s.write(name, "")
	}
	expect(t, "tokens", len(d.kernel.Readable(fd)), 1)
	expect(t, "events", fmt.Sprint(s.events(fd)), "[1:100:a 1:100:b -1:4000:]")
	s.write("e", "")
	expect(t, "later events", fmt.Sprint(s.events(fd)), "[1:100:e]")
	s.fails(unix.ENOSPC, unix.SYS_INOTIFY_ADD_WATCH, fd, d.Path()+"/a", unix.IN_MODIFY)
	expect(t, "the channel of a directory", d.kernel.Readable(s.dirfd), nil)
}

func TestNothingCrossesADisk(t *testing.T) {
	d, s := mount(t, 1, DiskOptions{})
	other := d.kernel.Mount("other", DiskOptions{})
	s.write("f", "")
	s.fails(unix.EXDEV, unix.SYS_RENAMEAT, s.dirfd, "f", unix.AT_FDCWD, other.Path()+"/f")
	s.fails(unix.EXDEV, unix.SYS_LINKAT, s.dirfd, "f", s.dirfd, "../other/f", 0)
	s.fails(unix.EXDEV, unix.SYS_RENAMEAT, unix.AT_FDCWD, t.TempDir(), s.dirfd, "real")
	s.fails(unix.EROFS, unix.SYS_MKDIRAT, unix.AT_FDCWD, Top+"/third", 0o755)
	expect(t, "a real process", s.read("/proc/1/stat", 0), "ENOENT")
	for _, path := range []string{t.TempDir(), Top + "ilar", "relative"} {
		cwd, name := unix.AT_FDCWD, append([]byte(path), 0)
		s.kept[0] = name
		_, _, handled := d.kernel.Syscall(unix.SYS_OPENAT, [6]uintptr{uintptr(cwd), addressOf(name)})
		expect(t, path+" is handled", handled, false)
	}
}

func TestUnknownCallsPanic(t *testing.T) {
	d, s := mount(t, 1, DiskOptions{})
	for trap, operand := range map[uintptr]any{unix.SYS_READV: s.dirfd, unix.SYS_CHDIR: d.Path()} {
		func() {
			defer func() { expect(t, "panics", strings.HasSuffix(fmt.Sprint(recover()), "is not simulated"), true) }()
			s.call(trap, operand)
		}()
	}
}

// BenchmarkSave writes a small file, syncs it and renames it over another.
func BenchmarkSave(b *testing.B) {
	_, s := mount(b, 1, DiskOptions{ReusesInodes: true})
	for b.Loop() {
		fd := s.write("temp", "content")
		s.must(unix.SYS_FSYNC, fd)
		s.must(unix.SYS_CLOSE, fd)
		s.must(unix.SYS_RENAMEAT, s.dirfd, "temp", s.dirfd, "f")
	}
}
