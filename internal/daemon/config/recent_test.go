package config

import (
	"testing"
	"time"
)

func TestRecentTimes(t *testing.T) {
	now := time.Date(2026, 3, 1, 15, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"14:30": "2026-03-01 14:30:00", "16:30:05": "2026-02-28 16:30:05",
		"yesterday": "2026-02-28 15:00:00", "yesterday 9:15": "2026-02-28 09:15:00",
	} {
		if got, err := ParseTime(text, now); err != nil || got.Format(time.DateTime) != want {
			t.Errorf("%s: got %v and %v, want %s", text, got, err, want)
		}
	}
}
