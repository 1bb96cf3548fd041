package hold

import (
	"maps"
	"slices"
	"time"

	"resonate/internal/reconcile"
)

// A burst may undo itself, as when a program deletes many files and then creates them again. This file finds the holds
// that are then no longer needed.

// Sizes counts the files that are held for approval as parts of bursts, by the time at which each hold began.
type Sizes map[int64]int

// Ended finds the bursts that have shrunk below the limit, and returns the times at which their holds began. s counts
// the files that were held, and left those that still are. Holds that have closely followed each other are one burst.
// sent is how many changes were published before a hold, and sentLeft how many of those are still in effect.
//
// The remainder is compared with the size of the burst, not with that of the folder, which ransomware may have filled
// with encrypted copies.
func (s Sizes) Ended(left Sizes, sent, sentLeft int, limit reconcile.Burst) map[int64]bool {
	ended := make(map[int64]bool)
	for times := slices.Sorted(maps.Keys(s)); len(times) > 0; {
		n, before, now := 0, 0, 0
		for ; n < len(times) && (n == 0 || time.Duration(times[n]-times[n-1]) <= reconcile.BurstMemory); n++ {
			before, now = before+s[times[n]], now+left[times[n]]
		}
		if now < before && !limit.ExceededBy(now+sentLeft, before+sent) {
			for _, since := range times[:n] {
				ended[since] = true
			}
		}
		times = times[n:]
	}
	return ended
}
