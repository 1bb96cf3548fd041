//go:build !386 && !arm

package beneath

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

const utimeOmit = unix.UTIME_OMIT

// futimens is utimensat(2) without a path, which x/sys does not offer.
func futimens(fd int, ns int64) error {
	times := mtimeOnly(ns)
	_, _, errno := unix.Syscall6(unix.SYS_UTIMENSAT, uintptr(fd), 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}
