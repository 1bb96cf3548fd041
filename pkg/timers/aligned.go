package timers

import "time"

// This file aligns periodic timers to the wall clock, so that an idle machine wakes once for all of them, in all
// processes. Waking a processor costs more than most periodic work does.

// UntilTick returns the time until the wall clock reaches the next multiple of interval. The result may exceed interval
// by an eighth, so that a timer that fires slightly early does not fire again at once.
func UntilTick(interval time.Duration) time.Duration {
	left := interval - time.Duration(time.Now().UnixNano())%interval
	if left < interval/8 {
		left += interval
	}
	return left
}

// UntilLastTick returns a wait of at most d that ends at the last tick of interval within d, or d if there is no such
// tick.
func UntilLastTick(d, interval time.Duration) time.Duration {
	if first := UntilTick(interval); d > first {
		return first + (d-first)/interval*interval
	}
	return d
}
