//go:build !386 && !arm

package safefs

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

const utimeOmit = unix.UTIME_OMIT

// futimens is utimensat(2) without a path, which x/sys does not offer. Its file has just been written, so the atime
// becomes the present: see place.setMTime for why that is not omitted.
func futimens(fd int, ns int64) error {
	times := [2]unix.Timespec{{Nsec: unix.UTIME_NOW}, unix.NsecToTimespec(ns)}
	_, _, errno := unix.Syscall6(unix.SYS_UTIMENSAT, uintptr(fd), 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}
