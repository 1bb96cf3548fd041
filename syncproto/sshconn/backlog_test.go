package sshconn

import (
	"testing"
	"time"
)

func TestDrainMeterCountsOnlyAFullLine(t *testing.T) {
	var m drainMeter
	start := time.Now()
	for _, step := range []struct {
		ms          time.Duration
		waiting     bool
		acked, want int64
	}{
		{0, false, 0, 0},
		{1, true, 500_000, 0}, // a burst
		{2, true, 501_000, 0}, // too short to judge by
		{101, true, 600_000, 1e6},
		{900, false, 700_000, 0},
		{5000, true, 700_000, 1e6}, // the pause does not count
		{5100, true, 1_000_000, 2e6},
		{5101, true, 1000, 2e6}, // a connection has gone
	} {
		if got := m.sample(step.waiting, step.acked, start.Add(step.ms*time.Millisecond)); got != step.want {
			t.Errorf("at %d ms: got %d bytes a second, want %d", step.ms, got, step.want)
		}
	}
}
