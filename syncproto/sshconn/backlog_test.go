package sshconn

import (
	"testing"
	"time"
)

func TestDrainMeter(t *testing.T) {
	type step struct {
		ms                           time.Duration
		unsent, acked, stalled, want int64
	}
	for name, steps := range map[string][]step{
		"only a full line counts": {
			{0, 0, 0, 0, 0},
			{1, 1, 500_000, 0, 0},  // a burst
			{15, 1, 501_000, 0, 0}, // too short to judge by
			{101, 1, 600_000, 0, 1e6},
			{900, 0, 700_000, 0, 1e6},
			{4000, 1, 700_000, 0, 1e6}, // the pause does not count
			{4100, 1, 1_000_000, 0, 2e6},
			{4101, 1, 1000, 0, 2e6}, // a connection has gone
			{10_000, 0, 1000, 0, 0}, // too long ago
		},
		"a receiver that does not read is no slow line": {
			{0, 1, 0, 0, 0},
			{100, 1, 100_000, 90_000, 0},
			{112, 1, 700_000, 90_000, 50e6},
		},
		"a fast line is measured sooner": {
			{0, 1, 0, 0, 0},
			{5, 1, 600_000, 0, 120e6},
		},
		"a line is as fast as it has lately been": {
			{0, 0, 0, 0, 0},
			{1000, 0, 0, 0, 0}, // a pause
			{1020, 1, 2_000_000, 0, 0},
			{1120, 1, 2_100_000, 0, 100e6},
			{4000, 0, 2_100_000, 0, 100e6},
			{6100, 0, 2_100_000, 0, 1e6},
		},
	} {
		var m drainMeter
		start := time.Now()
		for _, s := range steps {
			if got := m.sample(queueState{s.unsent, s.acked, s.stalled}, start.Add(s.ms*time.Millisecond)); got != s.want {
				t.Errorf("%s: at %d ms: got %d bytes a second, want %d", name, s.ms, got, s.want)
			}
		}
	}
}
