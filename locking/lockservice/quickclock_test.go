package lockservice

import (
	"runtime"
	"testing"
	"time"
)

// TestQuickClockFollowsTheBootClock compares it with the real clock, also across a suspend, in which wall time advances
// and Go's monotonic clock does not.
func TestQuickClockFollowsTheBootClock(t *testing.T) {
	var c quickClock
	var step time.Duration // by which bootTime advances
	if runtime.GOOS == "windows" {
		step = time.Second // about 16 ms, but under Wine as long as its server is not scheduled
	}
	for range 1000 {
		before, err := bootTime()
		if err != nil {
			t.Fatal(err)
		}
		got, err := c.now(bootTime)
		if err != nil {
			t.Fatal(err)
		}
		after, err := bootTime()
		if err != nil {
			t.Fatal(err)
		}
		if got < before-readingTakes-step || got > after+step {
			t.Fatalf("got %v, want from %v, less a millisecond, to %v", got, before, after)
		}
	}
	for _, slept := range []time.Duration{10 * time.Millisecond, time.Hour, -time.Hour} {
		// A reading from before a suspend: its wall time is earlier by the time asleep, and its boot time is unique.
		now := time.Now()
		c.last.Store(&reading{boot: -2 * time.Hour, at: now, wall: now.Add(-slept).Round(0)})
		if got, err := c.now(bootTime); err != nil || got < 0 {
			t.Errorf("after %v: got %v, %v, from before the sleep", slept, got, err)
		}
	}
	now := time.Now()
	c.last.Store(&reading{boot: -2 * time.Hour, at: now, wall: now.Round(0)})
	if got, err := c.now(bootTime); err != nil || got > 0 {
		t.Errorf("a moment after a reading: got %v, %v, want what follows from that", got, err)
	}
}
