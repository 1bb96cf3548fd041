package beneath

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	utimeOmit     = unix.UTIME_OMIT
	mountReadOnly = unix.MS_RDONLY // ST_RDONLY of statfs(2) is the same bit
)

// futimens is utimensat(2) without a path, which x/sys does not offer.
func futimens(fd int, ns int64) error {
	times := mtimeOnly(ns)
	_, _, errno := unix.Syscall6(unix.SYS_UTIMENSAT, uintptr(fd), 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

func inMemory(st *unix.Statfs_t) bool {
	return uint32(st.Type) == unix.TMPFS_MAGIC || uint32(st.Type) == unix.RAMFS_MAGIC
}

// fullSync puts an open file on stable storage.
func fullSync(fd int) error { return unix.Fsync(fd) }
