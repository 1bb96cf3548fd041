//go:build unix

package lockservice

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// This file reads the clock for leases on Unix systems: see clock.go.

// bootTime returns the time since boot, including suspend where the system can. Go's monotonic clock stops during
// suspend, so with it a node would rely on a lease that has long expired for the others.
func bootTime() (time.Duration, error) {
	var t unix.Timespec
	if err := unix.ClockGettime(bootClock, &t); err != nil {
		return 0, fmt.Errorf("read the clock: %w", err)
	}
	return time.Duration(t.Nano()), nil
}
