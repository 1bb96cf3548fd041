package timers

import (
	"slices"
	"testing"
	"time"
)

func TestBackoffDoublesWithinItsBounds(t *testing.T) {
	var b Backoff
	got := []time.Duration{b.Last(), b.Next(3, 20), b.Next(3, 20), b.Next(3, 20), b.Next(3, 20), b.Next(3, 20)}
	got = append(got, b.Last())
	b.Reset()
	got = append(got, b.Next(10, 20), b.NextBy(160, 10, 20))
	if want := []time.Duration{0, 3, 6, 12, 20, 20, 20, 10, 16}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
