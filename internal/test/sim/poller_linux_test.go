package sim

import (
	"syscall"
	"time"

	"resonate/internal/test/sim/lockstep"
)

// withPoller adds to a kernel what Go's poller asks, so that the product's own watcher reads the simulated inotify.
func withPoller(c *cluster, k lockstep.Kernel) lockstep.Kernel {
	evicted := make(map[int]chan struct{}) // by descriptor
	return func(trap uintptr, args [6]uintptr) (uintptr, syscall.Errno, bool) {
		switch fd := int(args[0]); trap {
		case lockstep.PollOpen:
			if c.kernel.Readable(fd) == nil {
				return 0, syscall.EPERM, true
			}
			evicted[fd] = make(chan struct{})
		case lockstep.PollEvict:
			close(evicted[fd])
		case lockstep.PollWait:
			select {
			case _, alive := <-c.kernel.Readable(fd):
				if !alive {
					<-evicted[fd]
				}
				time.Sleep(upTo(c.lateness))
			case <-evicted[fd]:
			}
		default:
			r1, errno, handled := k(trap, args)
			if trap == syscall.SYS_READ && errno == syscall.EIO && evicted[fd] != nil {
				errno = syscall.EAGAIN // the process is killed, and fsnotify would try again at once, for ever
			}
			return r1, errno, handled
		}
		return 0, 0, true
	}
}
