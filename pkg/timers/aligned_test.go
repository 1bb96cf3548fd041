package timers

import (
	"testing"
	"testing/synctest"
	"time"
)

// Timers fire at the same moments, whenever they were started.
func TestNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // whose clock begins at midnight
		for _, row := range []struct{ at, want time.Duration }{
			{0, 4 * time.Second},
			{time.Second, 3 * time.Second},
			{3500 * time.Millisecond, 500 * time.Millisecond},
			{4*time.Second - 1, 4*time.Second + 1}, // a timer came early
			{9 * time.Second, 3 * time.Second},
		} {
			time.Sleep(row.at - time.Duration(time.Now().UnixNano())%(100*time.Second))
			if got := UntilTick(4 * time.Second); got != row.want {
				t.Errorf("%v after a moment: got %v, want %v", row.at, got, row.want)
			}
		}
	})
}

func TestBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Second)
		for _, row := range []struct{ most, want time.Duration }{
			{time.Second, time.Second}, // none before that
			{3 * time.Second, 3 * time.Second},
			{5 * time.Second, 3 * time.Second},
			{12 * time.Second, 11 * time.Second},
		} {
			if got := UntilLastTick(row.most, 4*time.Second); got != row.want {
				t.Errorf("at most %v: got %v, want %v", row.most, got, row.want)
			}
		}
	})
}
