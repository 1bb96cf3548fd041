package desk

import "time"

// Where the clock stops during suspend, only the wall clock shows that the machine has slept. Its jump cannot be added
// to the clock: somebody may have set it instead, and a leader would then expire leases that are still valid. So the
// node only stops relying on its own lease until the leader has answered again.

// minSuspend is the smallest jump of the wall clock that counts. Leases have a larger margin.
const minSuspend = 100 * time.Millisecond

// started is the origin of wallLead.
var started = time.Now()

// wallLead returns how far the wall clock has run ahead of Go's monotonic clock, or 0 if bootTime needs no such help.
func wallLead() time.Duration {
	if !clockMayStop {
		return 0
	}
	now := time.Now()
	return now.Round(0).Sub(started.Round(0)) - now.Sub(started)
}

// noticeSuspend drops the lease if the machine may have slept since the last call. The caller holds the mutex.
func (d *Desk) noticeSuspend(now time.Duration) {
	lead := wallLead()
	if lead-d.lead >= minSuspend {
		d.holder.Resumed(now)
		d.wake()
	}
	d.lead = lead
}
