package desk

import (
	"sync/atomic"
	"time"
)

// How long a clock reading stays valid, how long taking it may last for it to be cached, and how far the wall clock may
// drift from the monotonic clock meanwhile.
const (
	readingValid  = 100 * time.Millisecond
	readingTakes  = time.Millisecond
	wallMayDiffer = time.Millisecond
)

// A quickClock returns bootTime, at most a millisecond behind, usually without a system call, which would cost more
// than the rest of a Use. It adds Go's monotonic time to a recent reading. The monotonic clock stops during suspend,
// but the wall clock then jumps ahead by as much as CLOCK_BOOTTIME does, which invalidates the reading.
type quickClock struct{ last atomic.Pointer[reading] }

// A reading is a value of bootTime, with the monotonic and wall-clock times at which it was read.
type reading struct {
	boot     time.Duration
	at, wall time.Time
}

func (c *quickClock) now(clock func() (time.Duration, error)) (time.Duration, error) {
	t := time.Now()
	if r := c.last.Load(); r != nil {
		since, wall := t.Sub(r.at), t.Round(0).Sub(r.wall)
		if since >= 0 && since < readingValid && (wall-since).Abs() < wallMayDiffer {
			return r.boot + since, nil
		}
	}
	boot, err := clock()
	if err != nil {
		return 0, err
	}
	if at := time.Now(); at.Sub(t) < readingTakes {
		c.last.Store(&reading{boot, at, at.Round(0)})
	}
	return boot, nil
}
