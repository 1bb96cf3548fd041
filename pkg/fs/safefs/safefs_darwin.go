package safefs

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// utimeOmit is UTIME_OMIT of sys/stat.h, which x/sys does not name for Darwin.
const utimeOmit = -2

func renameNoReplace(from, to nameInDir) error {
	return unix.RenameatxNp(from.fd, from.name, to.fd, to.name, unix.RENAME_EXCL)
}

func renameExchange(a, b nameInDir) error {
	return unix.RenameatxNp(a.fd, a.name, b.fd, b.name, unix.RENAME_SWAP)
}

// futimens sets the mtime by fsetattrlist(2), as the C library's futimens does. x/sys has neither function.
func futimens(fd int, ns int64) error {
	const sysFsetattrlist = 229 // sys/syscall.h
	which := unix.Attrlist{Bitmapcount: unix.ATTR_BIT_MAP_COUNT, Commonattr: unix.ATTR_CMN_MODTIME}
	mtime := unix.NsecToTimespec(ns)
	_, _, errno := unix.Syscall6(sysFsetattrlist, uintptr(fd), uintptr(unsafe.Pointer(&which)),
		uintptr(unsafe.Pointer(&mtime)), unsafe.Sizeof(mtime), 0, 0)
	if errno != 0 { // not every file system has it
		return futimes(fd, ns)
	}
	return nil
}

// futimes sets the mtime in microseconds. It has to read and restore the atime.
func futimes(fd int, ns int64) error {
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
