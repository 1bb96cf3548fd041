package syncproto

import (
	"math"
	"testing"
)

func TestGainFollowsTheLatestWrites(t *testing.T) {
	var m gainMeter
	sent := uint64(0)
	for _, row := range []struct {
		in, out int
		want    float64
	}{{0, 0, 1}, {4000, 1000, 4}, {4000, 10, richGain}, {4000, 4010, 1}} {
		for range 20 {
			sent += uint64(row.out)
			m.wrote(row.in, sent)
		}
		if got := m.gain(); math.Abs(got-row.want) > 0.1 {
			t.Errorf("%+v: the gain is %v", row, got)
		}
	}
}
