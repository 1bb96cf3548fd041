//go:build linux && (amd64 || arm64)

package kernel

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestFullDisk(t *testing.T) {
	d, s := mount(t, 1, DiskOptions{})
	d.SetFree(2 * pageSize)
	fd, long := s.write("f", ""), make([]byte, 3*pageSize)
	s.fails(unix.ENOSPC, unix.SYS_FALLOCATE, fd, 0, 0, len(long))
	expect(t, "written", s.must(unix.SYS_WRITE, fd, long, len(long)), 2*pageSize)
	s.fails(unix.ENOSPC, unix.SYS_WRITE, fd, long, 1)
	s.must(unix.SYS_PWRITE64, fd, long, 1, 0)
	s.must(unix.SYS_UNLINKAT, s.dirfd, "f", 0)
	s.fails(unix.ENOSPC, unix.SYS_MKDIRAT, s.dirfd, "d", 0o755)
	s.must(unix.SYS_CLOSE, fd)
	var fs unix.Statfs_t
	s.must(unix.SYS_FSTATFS, s.dirfd, &fs)
	expect(t, "free pages", fs.Bavail, 2)

	fd = s.write("reserved", "")
	s.must(unix.SYS_FALLOCATE, fd, 0, 0, 2*pageSize)
	s.fails(unix.ENOSPC, unix.SYS_MKDIRAT, s.dirfd, "d", 0o755)
	expect(t, "written to reserved room", s.must(unix.SYS_WRITE, fd, long, len(long)), 2*pageSize)
}

func TestSomeWritesFail(t *testing.T) {
	d, s := mount(t, 1, DiskOptions{})
	fd, written := s.write("f", ""), 0
	d.Fail(Faults{Writes: 4})
	for range 200 {
		if _, err := s.call(unix.SYS_WRITE, fd, "x", 1); err != unix.EIO {
			written++
		}
	}
	expect(t, "about three in four", 120 < written && written < 180, true)
	expect(t, "size", s.stat("f").Size, int64(written))
}

func TestFailedSyncLosesPages(t *testing.T) {
	for _, calls := range [][2]uintptr{{unix.SYS_FSYNC, unix.SYS_SYNCFS}, {unix.SYS_SYNCFS, unix.SYS_FSYNC}} {
		d, s := mount(t, 1, DiskOptions{})
		fd := s.write("f", "old")
		s.must(unix.SYS_FSYNC, fd)
		s.must(unix.SYS_PWRITE64, fd, "new", 3, 0)
		d.Fail(Faults{Syncs: 1})
		s.fails(unix.EIO, calls[0], fd)
		d.Fail(Faults{})
		s.must(calls[0], fd)
		s.fails(unix.EIO, calls[1], fd)
		s.must(calls[1], fd)
		expect(t, "from the cache", s.read("f", 0), "new")
		expect(t, "past the cache", s.read("f", unix.O_DIRECT), "old")
		s.must(unix.SYS_FADVISE64, fd, 0, 0, unix.FADV_DONTNEED)
		expect(t, "without the cache", s.read("f", 0), "old")
	}
}

func TestClockTicks(t *testing.T) {
	for tick, want := range map[time.Duration]string{
		0:                    "1.005s 1.005000001s 3.5s",
		4 * time.Millisecond: "1.004s 1.004s 3.5s",
		time.Second:          "1s 1s 3s",
		2 * time.Second:      "0s 0s 2s",
	} {
		synctest.Test(t, func(t *testing.T) {
			_, s := mount(t, 1, DiskOptions{Tick: tick})
			fd, start := s.write("f", ""), time.Now().UnixNano()
			mtime := func() time.Duration { st := s.stat("f"); return time.Duration(st.Mtim.Nano() - start) }
			time.Sleep(1005 * time.Millisecond)
			s.must(unix.SYS_WRITE, fd, "x", 1)
			first := mtime()
			s.must(unix.SYS_WRITE, fd, "x", 1)
			second, set := mtime(), unix.NsecToTimespec(start+3.5e9)
			s.must(unix.SYS_UTIMENSAT, fd, 0, &[2]unix.Timespec{set, set}, 0)
			expect(t, "two writes, and a time that was set", fmt.Sprint(first, second, mtime()), want)

			var st unix.Statx_t
			s.must(unix.SYS_STATX, s.dirfd, "f", 0, unix.STATX_BTIME, &st)
			expect(t, "birth", st.Btime.Sec, start/1e9)
		})
	}
}

func TestFoldedNames(t *testing.T) {
	_, s := mount(t, 1, DiskOptions{FoldsNames: true})
	s.write("Äpfel", "one")
	events := s.watch(unix.IN_MODIFY)
	s.write("äPFEL", "two")
	s.fails(unix.EEXIST, unix.SYS_MKDIRAT, s.dirfd, "äpfel", 0o755)
	expect(t, "names", s.names("."), "Äpfel")
	expect(t, "content", s.read("Äpfel", 0), "two")
	expect(t, "events", fmt.Sprint(s.events(events)), "[1:2:Äpfel]")
	s.fails(unix.EEXIST, unix.SYS_RENAMEAT2, s.dirfd, "Äpfel", s.dirfd, "äpfel", unix.RENAME_NOREPLACE)
	s.must(unix.SYS_RENAMEAT, s.dirfd, "Äpfel", s.dirfd, "äpfel")
	expect(t, "names after a rename", s.names("."), "äpfel")
}

func TestRefusedNames(t *testing.T) {
	_, s := mount(t, 1, DiskOptions{RefusesColon: true})
	s.write("f", "one")
	s.fails(unix.EINVAL, unix.SYS_OPENAT, s.dirfd, "a:b", unix.O_CREAT, 0o644)
	s.fails(unix.EINVAL, unix.SYS_MKDIRAT, s.dirfd, "a:b", 0o755)
	s.fails(unix.EINVAL, unix.SYS_LINKAT, s.dirfd, "f", s.dirfd, "a:b", 0)
	s.fails(unix.EINVAL, unix.SYS_RENAMEAT, s.dirfd, "f", s.dirfd, "a:b")
	expect(t, "names", s.names("."), "f")
}

func TestInodeNumbers(t *testing.T) {
	for _, reuses := range []bool{false, true} {
		_, s := mount(t, 1, DiskOptions{ReusesInodes: reuses})
		fd, first := s.write("a", ""), s.stat("a").Ino
		s.must(unix.SYS_UNLINKAT, s.dirfd, "a", 0)
		s.write("b", "")
		expect(t, "the number of an open file is reused", s.stat("b").Ino == first, false)
		s.must(unix.SYS_CLOSE, fd)
		s.write("c", "")
		expect(t, "the number is reused", s.stat("c").Ino == first, reuses)
	}
}

func TestSeedGivesOrderAndNumbers(t *testing.T) {
	run := func(seed uint64) (order string, number uint64) {
		_, s := mount(t, seed, DiskOptions{})
		for name := range strings.SplitSeq("abcdefgh", "") {
			s.write(name, "")
		}
		return s.names("."), s.stat("a").Ino
	}
	order, number := run(1)
	expect(t, "the same seed", fmt.Sprint(run(1)), fmt.Sprint(order, number))
	otherOrder, otherNumber := run(2)
	expect(t, "another seed differs", otherOrder != order && otherNumber != number, true)
}

func TestHoles(t *testing.T) {
	_, s := mount(t, 1, DiskOptions{})
	fd := s.write("f", "")
	s.must(unix.SYS_PWRITE64, fd, "x", 1, 2*pageSize+5)
	s.must(unix.SYS_FTRUNCATE, fd, 5*pageSize)
	expect(t, "data", s.must(unix.SYS_LSEEK, fd, 1, unix.SEEK_DATA), 2*pageSize)
	expect(t, "hole", s.must(unix.SYS_LSEEK, fd, 2*pageSize, unix.SEEK_HOLE), 3*pageSize)
	s.fails(unix.ENXIO, unix.SYS_LSEEK, fd, 3*pageSize, unix.SEEK_DATA)
	expect(t, "blocks", s.stat("f").Blocks, 8)
}

func TestSnapshotAndRestore(t *testing.T) {
	d, s := mount(t, 1, DiskOptions{})
	s.must(unix.SYS_MKDIRAT, s.dirfd, "d", 0o750)
	fd := s.write("d/f", "then")
	s.must(unix.SYS_LINKAT, s.dirfd, "d/f", s.dirfd, "d/twin", 0)
	s.must(unix.SYS_SYMLINKAT, d.Path()+"/d/f", s.dirfd, "d/link")
	dir, file := s.stat("d"), s.stat("d/f")
	tree, err := d.kernel.Snapshot(d.Path() + "/d")
	expect(t, "snapshot", err, nil)
	s.must(unix.SYS_WRITE, fd, "+1", 2)
	s.write("d/later", "")

	other := d.kernel.Mount("other", DiskOptions{})
	expect(t, "copy", d.kernel.Restore(tree, other.Path()+"/copy"), nil)
	o := user(t, other)
	o.must(unix.SYS_WRITE, o.open("copy/twin", unix.O_WRONLY|unix.O_APPEND), "+2", 2)
	expect(t, "the copy", o.read("copy/f", 0), "then+2")
	expect(t, "its mode", o.stat("copy").Mode, dir.Mode)
	expect(t, "the original, by the copy's link", o.read("copy/link", 0), "then+1")

	expect(t, "restore", d.kernel.Restore(tree, d.Path()+"/d"), nil)
	d.PowerLoss()
	s = user(t, d)
	expect(t, "content", s.read("d/f", 0)+" "+s.read("d/later", 0), "then ENOENT")
	expect(t, "the directory's inode", s.stat("d").Ino, dir.Ino)
	restored := s.stat("d/f")
	expect(t, "mtime", restored.Mtim, file.Mtim)
	expect(t, "a new inode and ctime", restored.Ino != file.Ino && restored.Ctim != file.Ctim, true)
}
