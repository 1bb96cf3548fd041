//go:build !portable

package desk

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// clockMayStop is true if bootTime may stop during suspend.
const clockMayStop = false

// bootTime returns the time since boot, including suspend (CLOCK_BOOTTIME, clock_gettime(2)). Go's monotonic clock
// stops during suspend, so with it a node would rely on a lease that has long expired for the others.
func bootTime() (time.Duration, error) {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		return 0, fmt.Errorf("read the clock: %w", err)
	}
	return time.Duration(t.Nano()), nil
}
