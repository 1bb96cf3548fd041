package hold

import (
	"maps"
	"slices"
	"time"

	"resonate/internal/reconcile"
)

// Sizes counts the files that are held as bursts, by the Since of their holds.
type Sizes map[int64]int

// Ended returns the Since of the holds whose burst has shrunk from s to left, and is none any more.
// Holds that have closely followed each other are one burst. sent is how many changes had passed
// before a hold, and sentLeft how many of those are still in effect.
//
// What is left is measured against the burst itself, and not the folder, which may have grown by encrypted copies.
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
