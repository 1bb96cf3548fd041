//go:build !portable

package lockservice

import "golang.org/x/sys/unix"

// This file chooses the clock for leases on Linux: see clock.go.

// clockMayStop is true if bootTime may stop during suspend.
const clockMayStop = false

// bootClock includes suspend (clock_gettime(2)).
const bootClock = unix.CLOCK_BOOTTIME
