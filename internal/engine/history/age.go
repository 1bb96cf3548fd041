package history

import (
	"encoding/json"
	"slices"
	"time"

	"resonate/internal/folder/statefile"
)

// A version ages only by time that the daemon has seen pass. A long step between two readings of the clock may be a
// wrong clock, and then all versions would seem expired at once. So such a gap does not count, even where the machine
// was merely off.

const (
	// gapPart says how long a step must be to be a gap: over 1/gapPart of the age at which versions expire.
	gapPart = 4
	// leastGap is well over the time between two readings.
	leastGap = 3 * trimInterval
	// savesPerGap says how often the time is saved while it passes without a gap.
	savesPerGap = 8
)

// An ageClock is what is known of the time that has passed. Its JSON is a format.
type ageClock struct {
	Seen time.Time `json:"seen"` // the last look at the clock
	Gaps []gap     `json:"gaps"` // the oldest first
}

type gap struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// loadCalendar reads a calendar. One that is missing or damaged is empty.
func loadCalendar(state string) (c ageClock) {
	if statefile.HistoryClock.LoadJSON(state, &c) != nil {
		return ageClock{}
	}
	return c
}

func (c *ageClock) save(state string) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return statefile.HistoryClock.Write(state, append(text, '\n'))
}

// look notes the time. It returns the length of the gap that ends now, or 0, and whether the calendar has changed.
func (c *ageClock) look(now time.Time, maxAge time.Duration) (skipped time.Duration, changed bool) {
	now = now.Round(0)
	longest := max(maxAge/gapPart, leastGap)
	switch step := now.Sub(c.Seen); {
	case step > longest:
		c.Gaps, skipped = append(c.Gaps, gap{c.Seen, now}), step
	case step < 0: // the clock was set back
		c.Gaps = slices.DeleteFunc(c.Gaps, func(g gap) bool { return !g.From.Before(now) })
		if n := len(c.Gaps); n > 0 && c.Gaps[n-1].To.After(now) {
			c.Gaps[n-1].To = now
		}
	case step < longest/savesPerGap:
		return 0, false
	}
	c.Seen = now
	expired := now.Add(-c.extend(now, maxAge))
	c.Gaps = slices.DeleteFunc(c.Gaps, func(g gap) bool { return !g.To.After(expired) })
	return skipped, true
}

// extend returns how far back from now a version must be dated to have a given age, which gaps do not count for.
func (c *ageClock) extend(now time.Time, age time.Duration) time.Duration {
	from := now.Add(-age)
	for _, g := range slices.Backward(c.Gaps) {
		if g.To.After(from) {
			from = from.Add(-g.To.Sub(g.From))
		}
	}
	return now.Sub(from)
}
