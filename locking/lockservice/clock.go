package lockservice

import (
	"sync/atomic"
	"time"
)

// This file reads the time for leases. It must include a suspend, or a laptop would wake up and rely on a lock that the
// leader has long given to another node. The files clock_*.go choose such a clock for each system.

// now returns the time since boot, including suspend.
func (d *Service) now() time.Duration {
	now, err := d.c.Clock()
	if err != nil { // unlikely, because the clock worked in Open
		d.log.Error("cannot read the clock: all locks are treated as lost", "cause", err)
		d.end()
	}
	return now
}

// useTime returns the time since boot more cheaply than now does, but up to a millisecond behind. It is for the
// frequent calls such as Use and Check. The margin of a lease is much larger than that error.
func (d *Service) useTime() time.Duration {
	now, err := d.quick.now(d.c.Clock)
	if err != nil {
		return d.now()
	}
	return now
}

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

// Where the clock stops during suspend, only the wall clock shows that the machine has slept. Its jump cannot be added
// to the clock: somebody may have set it instead, and a leader would then expire leases that are still valid. So the
// node only stops relying on its own lease until the leader has answered again.

// minSuspend is the smallest jump of the wall clock that counts. Leases have a larger margin.
const minSuspend = 100 * time.Millisecond

// started is when the process began. wallLead compares the two clocks from then on.
var started = time.Now()

// wallLead returns how far the wall clock has run ahead of Go's monotonic clock, which reveals a suspend. It returns 0
// on systems where bootTime counts a suspend by itself.
func wallLead() time.Duration {
	if !clockMayStop {
		return 0
	}
	now := time.Now()
	return now.Round(0).Sub(started.Round(0)) - now.Sub(started)
}

// noticeSuspend drops the lease if the machine may have slept since the last call. The caller holds the mutex.
func (d *Service) noticeSuspend(now time.Duration) {
	lead := wallLead()
	if lead-d.lastWallLead >= minSuspend {
		d.holder.Resumed(now)
		d.wake()
	}
	d.lastWallLead = lead
}
