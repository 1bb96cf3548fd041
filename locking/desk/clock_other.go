//go:build !linux

package desk

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// bootTime reads a clock that keeps running during suspend. On FreeBSD and macOS, CLOCK_MONOTONIC does; see
// clock_gettime(2).
func bootTime() (time.Duration, error) {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		return 0, fmt.Errorf("read the clock: %w", err)
	}
	return time.Duration(t.Nano()), nil
}
