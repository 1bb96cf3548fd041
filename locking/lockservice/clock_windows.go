package lockservice

import (
	"time"

	"golang.org/x/sys/windows"
)

// This file reads the clock for leases on Windows: see clock.go.

// clockMayStop is true if bootTime may stop during suspend.
const clockMayStop = false

// bootTime returns the time since boot, including sleep and hibernation. It advances in steps of about 16 ms, which is
// far less than the margin of a lease.
func bootTime() (time.Duration, error) { return windows.DurationSinceBoot(), nil }
