package report

import (
	"testing"
	"time"

	"resonate/watcher"
)

func TestStatusHasThePollingInterval(t *testing.T) {
	for interval, want := range map[time.Duration]string{
		10 * time.Second:         "no events; polling every 10s",
		95100 * time.Millisecond: "no events; polling every 1m35s, and recently changed files every 10s",
	} {
		if got := watchStatus(watcher.Status{Cause: "no events", Interval: interval, RecentInterval: 10 * time.Second}); got.Cause != want {
			t.Errorf("got %q, want %q", got.Cause, want)
		}
	}
}
