package beneath

import "golang.org/x/sys/unix"

// utimeOmit is UTIME_OMIT of sys/stat.h, which x/sys does not name for Darwin.
const utimeOmit = -2

func renameNoReplace(from, to place) error {
	return unix.RenameatxNp(from.fd, from.name, to.fd, to.name, unix.RENAME_EXCL)
}

func renameExchange(a, b place) error {
	return unix.RenameatxNp(a.fd, a.name, b.fd, b.name, unix.RENAME_SWAP)
}

// futimens sets the mtime in microseconds only, because x/sys lacks the real call. It has to read and restore the
// atime.
func futimens(fd int, ns int64) error {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	return unix.Futimes(fd, []unix.Timeval{unix.NsecToTimeval(st.Atim.Nano()), unix.NsecToTimeval(ns)})
}

// fullSync puts an open file on stable storage. On macOS, fsync(2) leaves the data in the drive's cache. F_FULLFSYNC
// flushes all of that cache, but not every file system has it.
func fullSync(fd int) error {
	_, err := unix.FcntlInt(uintptr(fd), unix.F_FULLFSYNC, 0)
	if unsupported(err) || err == unix.ENOTTY {
		return unix.Fsync(fd)
	}
	return err
}
