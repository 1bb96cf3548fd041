//go:build 386 || arm

package kernel

import (
	"math"
	"unsafe"

	"golang.org/x/sys/unix"
)

func hasTime64() bool { return setMTime64(-1, "x", 0) == unix.EBADF }

// SetMTime sets the mtime of a name in a directory, without following a link, or that of the open file fd if name is
// empty. A time that the kernel cannot take gives ErrTime: the 32-bit call would silently set another one.
func SetMTime(fd int, name string, ns int64) error {
	if !running.shortTimes {
		return setMTime64(fd, name, ns)
	}
	sec, nsec := split(ns)
	if sec < math.MinInt32 || sec > math.MaxInt32 {
		return ErrTime
	}
	return utimensat(unix.SYS_UTIMENSAT, fd, name, unsafe.Pointer(&[4]int32{0, int32(atimeFor(name)), int32(sec), int32(nsec)}))
}

func setMTime64(fd int, name string, ns int64) error {
	sec, nsec := split(ns)
	return utimensat(unix.SYS_UTIMENSAT_TIME64, fd, name, unsafe.Pointer(&[4]int64{0, atimeFor(name), sec, nsec}))
}

// atimeFor returns what is done to the atime. An open file has just been written, and EncFS ignores a call that omits
// it.
func atimeFor(name string) int64 {
	if name == "" {
		return unix.UTIME_NOW
	}
	return unix.UTIME_OMIT
}

func split(ns int64) (sec, nsec int64) {
	if sec, nsec = ns/1e9, ns%1e9; nsec < 0 {
		return sec - 1, nsec + 1e9
	}
	return sec, nsec
}

func utimensat(call uintptr, fd int, name string, times unsafe.Pointer) (err error) {
	var path *byte
	var flags uintptr
	if name != "" {
		if path, err = unix.BytePtrFromString(name); err != nil {
			return err
		}
		flags = unix.AT_SYMLINK_NOFOLLOW
	}
	if _, _, errno := unix.Syscall6(call, uintptr(fd), uintptr(unsafe.Pointer(path)), uintptr(times), flags, 0, 0); errno != 0 {
		return errno
	}
	return nil
}
