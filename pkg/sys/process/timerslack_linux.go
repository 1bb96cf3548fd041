//go:build !portable

package process

import (
	"os/exec"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is how late the kernel may end a sleep after RelaxTimers. Go's own timers are no finer.
const timerSlack = time.Millisecond

// inheritedSlack is the slack from before RelaxTimers, in nanoseconds, or 0 if that has changed nothing.
var inheritedSlack atomic.Int64

// RelaxTimers sets the timer slack of all threads: see PR_SET_TIMERSLACK in prctl(2). Go's monitor thread otherwise
// wakes over 10,000 times a second while a daemon makes many system calls. It does nothing in a build with cgo.
func RelaxTimers() {
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err == nil && time.Duration(slack) < timerSlack {
		inheritedSlack.Store(int64(slack))
		_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
	}
}

// startUnrelaxed starts cmd with the slack from before RelaxTimers. A child takes it from the thread that starts it.
func startUnrelaxed(cmd *exec.Cmd) error {
	if slack := inheritedSlack.Load(); slack > 0 {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		relaxed, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0) // RelaxTimers has shown that it works
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0)
		defer func() { _ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(relaxed), 0, 0, 0) }()
	}
	return cmd.Start()
}
