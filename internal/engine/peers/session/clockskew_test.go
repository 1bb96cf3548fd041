package session

import (
	"testing"
	"time"
)

func TestSkewIgnoresSmallChangesAndIsReportedOnce(t *testing.T) {
	const day = 24 * time.Hour
	var s Skew
	now := time.Now()
	for _, row := range []struct {
		reported, ahead time.Duration
		news            bool
	}{
		{time.Second, 0, false}, {30 * time.Second, 30 * time.Second, false}, {31 * time.Second, 30 * time.Second, false},
		{365 * day, 365 * day, true}, {365 * day, 365 * day, false}, {0, 0, true},
	} {
		s.Heard(now.Add(row.reported).UnixMicro(), now)
		if _, news := s.changed(now); s.Ahead(now).Round(time.Second) != row.ahead || news != row.news {
			t.Errorf("reported %v: got %v and %t, want %v and %t", row.reported, s.Ahead(now), news, row.ahead, row.news)
		}
	}
}
