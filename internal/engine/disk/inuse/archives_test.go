package inuse

import (
	"os"
	"testing"
	"time"

	"resonate/internal/test/fixture"
)

func TestRecordingDelaysDeletionsForALimitedTime(t *testing.T) {
	f := fixture.New(t)
	f.Write("recording", "sound")
	begun := time.Now()
	var as Archives
	for _, c := range []struct {
		deleted, now time.Duration
		want         bool
	}{
		{0, 0, true},
		{time.Minute, time.Minute, true},
		{time.Minute, packTime, true},
		{time.Minute, packTime + 2*time.Minute, false},
		{time.Hour, time.Hour, false},
	} {
		now := begun.Add(c.now)
		if err := os.Chtimes(f.Path("recording"), now, now); err != nil {
			t.Fatal(err)
		}
		as.Look(f.Folder.Root, []string{"recording"}, func(string) Progress { return Withheld }, now)
		if got := as.Precede(begun.Add(c.deleted), now); got != c.want {
			t.Errorf("after %v, a deletion from %v waits: got %v, want %v", c.now, c.deleted, got, c.want)
		}
	}
}
