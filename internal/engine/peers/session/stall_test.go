package session

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestStallOfThisProcessDoesNotMakeAPeerAbsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := time.Now().Add(-time.Minute)
		s := Silence{since: before}
		s.check.at.Store(&before) // no timer has run since
		if s.Absent(time.Now()) {
			t.Error("the peer is absent at the end of the stall")
		}
		s.watch()
		if got := s.Left(time.Now()); got != SilentTime {
			t.Errorf("the peer has %v left, want %v", got, SilentTime)
		}
		time.Sleep(SilentTime)
		if !s.Absent(time.Now()) {
			t.Error("the peer is not absent after its time")
		}
	})
}
