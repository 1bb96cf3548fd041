package kernel

import (
	"fmt"
	"strconv"

	"golang.org/x/sys/unix"
)

var running = probe(release())

func release() string {
	var name unix.Utsname
	_ = unix.Uname(&name) // an empty release counts as new
	return unix.ByteSliceToString(name.Release[:])
}

// probe makes each call with an invalid descriptor. Only a kernel that runs the call answers EBADF. Calls with numbers
// above 400 are not tried on a release that predates them: Synology's kernels use such numbers for other calls.
func probe(release string) (g gaps) {
	g.renameat2 = unix.Renameat2(-1, "x", -1, "y", unix.RENAME_NOREPLACE) != unix.EBADF
	g.statx = unix.Statx(-1, "x", 0, 0, new(unix.Statx_t)) != unix.EBADF
	g.shortTimes = strconv.IntSize == 32 && (g.statx || isBefore(release, 5, 1) || !hasTime64())
	if g.openat2 = isBefore(release, 5, 6); !g.openat2 {
		_, err := unix.Openat2(-1, "x", &unix.OpenHow{Resolve: unix.RESOLVE_BENEATH})
		g.openat2 = err != unix.EBADF
	}
	g.syncErrors = isBefore(release, 5, 8)
	return g
}

// isBefore reports whether a release, such as "4.4.302+", is known to be older than a version.
func isBefore(release string, major, minor int) bool {
	var a, b int
	_, err := fmt.Sscanf(release, "%d.%d", &a, &b)
	return err == nil && (a < major || a == major && b < minor)
}

// HasOpenat2 reports whether openat2(2) can be used.
func HasOpenat2() bool { return !running.openat2 }

// HasRenameat2 reports whether renameat2(2) can be used.
func HasRenameat2() bool { return !running.renameat2 }

// HasStatx reports whether statx(2) can be used.
func HasStatx() bool { return !running.statx }

// Renameat2 is renameat2(2). Without that call, any flag gives EINVAL, as on a file system that does not support it.
func Renameat2(fromDir int, from string, toDir int, to string, flags uint) error {
	switch {
	case !running.renameat2:
		return unix.Renameat2(fromDir, from, toDir, to, flags)
	case flags == 0:
		return unix.Renameat(fromDir, from, toDir, to)
	}
	return unix.EINVAL
}

// Statx is statx(2). Without that call it returns only STATX_BASIC_STATS, and ignores AT_STATX_DONT_SYNC.
func Statx(dir int, path string, flags, mask int, out *unix.Statx_t) error {
	if HasStatx() {
		return unix.Statx(dir, path, flags, mask, out)
	}
	return statxByStat(dir, path, flags, out)
}

func statxByStat(dir int, path string, flags int, out *unix.Statx_t) error {
	var st unix.Stat_t
	if err := unix.Fstatat(dir, path, &st, flags&^unix.AT_STATX_SYNC_TYPE); err != nil {
		return err
	}
	stamp := func(t unix.Timespec) unix.StatxTimestamp {
		return unix.StatxTimestamp{Sec: int64(t.Sec), Nsec: uint32(t.Nsec)}
	}
	*out = unix.Statx_t{
		Mask: unix.STATX_BASIC_STATS, Mode: uint16(st.Mode), Nlink: uint32(st.Nlink), Uid: st.Uid, Gid: st.Gid, Ino: st.Ino,
		Size: uint64(st.Size), Blocks: uint64(st.Blocks), Blksize: uint32(st.Blksize),
		Atime: stamp(st.Atim), Mtime: stamp(st.Mtim), Ctime: stamp(st.Ctim),
		Dev_major: unix.Major(uint64(st.Dev)), Dev_minor: unix.Minor(uint64(st.Dev)),
		Rdev_major: unix.Major(uint64(st.Rdev)), Rdev_minor: unix.Minor(uint64(st.Rdev)),
	}
	return nil
}

// Fstatfs is fstatfs(2), also for a descriptor that was opened with O_PATH.
func Fstatfs(fd int, st *unix.Statfs_t) error {
	err := unix.Fstatfs(fd, st)
	if err == unix.EBADF && unix.Statfs("/proc/self/fd/"+strconv.Itoa(fd), st) == nil {
		return nil
	}
	return err
}
