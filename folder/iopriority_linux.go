//go:build !portable

package folder

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// From linux/ioprio.h; see ioprio_set(2).
const (
	ioprioWhoProcess = 1 // really a thread; 0 means the calling one
	ioprioIdle       = 3 << 13
)

// An IOPriority is the I/O priority that this process was started with. Priorities have no effect unless the disk's
// scheduler supports them.
//
// The CPU priority is left alone. A thread that gets no time on a busy processor stalls the whole program whenever the
// garbage collector has to stop it. (Measured on a busy machine with two processors: a collection took 0.5 s at the
// 95th percentile instead of 0.05.)
type IOPriority struct {
	usual uintptr
	Fixed bool // it is already the lowest, or cannot be changed
}

// CurrentIOPriority returns the current I/O priority of the process.
func CurrentIOPriority() IOPriority {
	usual, _, errno := unix.Syscall(unix.SYS_IOPRIO_GET, ioprioWhoProcess, 0, 0)
	return IOPriority{usual: usual, Fixed: errno != 0 || usual == ioprioIdle}
}

// Last lowers the calling goroutine's I/O priority to the minimum until it calls end. Meanwhile the goroutine must not
// take a lock that others wait for.
func (d IOPriority) Last() (end func()) {
	if d.Fixed {
		return func() {}
	}
	runtime.LockOSThread()
	if _, _, errno := unix.Syscall(unix.SYS_IOPRIO_SET, ioprioWhoProcess, 0, ioprioIdle); errno != 0 {
		runtime.UnlockOSThread()
		return func() {}
	}
	return func() {
		// If the priority cannot be restored, the thread stays locked to this goroutine.
		if _, _, errno := unix.Syscall(unix.SYS_IOPRIO_SET, ioprioWhoProcess, 0, d.usual); errno == 0 {
			runtime.UnlockOSThread()
		}
	}
}
