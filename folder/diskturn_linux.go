package folder

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// From linux/ioprio.h; see ioprio_set(2).
const (
	ioprioWhoProcess = 1 // in truth a thread; 0 is the calling one
	ioprioIdle       = 3 << 13
)

// A DiskTurn is the I/O priority that this process was started with. Priorities change nothing if the disk's scheduler
// does not know them.
//
// The CPU priority is left alone. A thread that gets no time on a busy processor holds up the whole program whenever
// the garbage collector has to stop it. (Measured on a busy machine with two processors: a collection took 0.5 s at the
// 95th percentile instead of 0.05.)
type DiskTurn struct {
	usual uintptr
	Fixed bool // it is the least already, or cannot be changed
}

// UsualTurn returns the priority that the process has now.
func UsualTurn() DiskTurn {
	usual, _, errno := unix.Syscall(unix.SYS_IOPRIO_GET, ioprioWhoProcess, 0, 0)
	return DiskTurn{usual: usual, Fixed: errno != 0 || usual == ioprioIdle}
}

// Last gives the calling goroutine the lowest I/O priority until it calls end. Meanwhile the goroutine must not take a
// lock that others wait for.
func (d DiskTurn) Last() (end func()) {
	if d.Fixed {
		return func() {}
	}
	runtime.LockOSThread()
	if _, _, errno := unix.Syscall(unix.SYS_IOPRIO_SET, ioprioWhoProcess, 0, ioprioIdle); errno != 0 {
		runtime.UnlockOSThread()
		return func() {}
	}
	return func() {
		// Where it cannot be set back, the thread stays with this goroutine.
		if _, _, errno := unix.Syscall(unix.SYS_IOPRIO_SET, ioprioWhoProcess, 0, d.usual); errno == 0 {
			runtime.UnlockOSThread()
		}
	}
}
