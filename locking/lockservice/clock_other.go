//go:build unix && (!linux || portable)

package lockservice

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// This file chooses the clock for leases on the other Unix systems: see clock.go.

// clockMayStop is true if bootTime may stop during suspend. On macOS CLOCK_MONOTONIC keeps running. FreeBSD's manual
// says the same, but its kernel gives that clock the value of CLOCK_UPTIME.
const clockMayStop = runtime.GOOS != "darwin"

// bootClock is the clock that bootTime reads.
const bootClock = unix.CLOCK_MONOTONIC
