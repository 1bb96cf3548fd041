//go:build !linux || portable

package desk

import (
	"fmt"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// clockMayStop is true if bootTime may stop during suspend. On macOS CLOCK_MONOTONIC keeps running. FreeBSD's manual
// says the same, but its kernel gives that clock the value of CLOCK_UPTIME.
const clockMayStop = runtime.GOOS != "darwin"

// bootTime returns the time since boot.
func bootTime() (time.Duration, error) {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		return 0, fmt.Errorf("read the clock: %w", err)
	}
	return time.Duration(t.Nano()), nil
}
