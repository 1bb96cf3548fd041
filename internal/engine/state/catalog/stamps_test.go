package catalog

import (
	"errors"
	"math"
	"testing"
	"time"

	"resonate/merkle"
)

func TestStamps(t *testing.T) {
	now := time.UnixMicro(1_000_000)
	var marks []merkle.Stamp
	full := errors.New("disk full")
	var fail error
	s := Stamps{Clock: func() time.Time { return now }, note: func(_, _ merkle.Stamp) {}, reserve: func(m merkle.Stamp) error {
		if fail == nil {
			marks = append(marks, m)
		}
		return fail
	}}
	want := func(want merkle.Stamp, reservations int) {
		t.Helper()
		got, err := s.Next()
		if err != nil || got != want || len(marks) != reservations {
			t.Fatalf("next: got %d, %v after %d reservations, want %d after %d", got, err, len(marks), want, reservations)
		}
		if s.last > marks[len(marks)-1] {
			t.Fatalf("stamp %d is above what is reserved, %d", s.last, marks[len(marks)-1])
		}
	}
	want(1_000_000, 1)
	want(1_000_001, 1)
	now = now.Add(-time.Hour)
	want(1_000_002, 1)
	now = now.Add(2 * time.Hour)
	want(merkle.Stamp(now.UnixMicro()), 2)
	s.Above(s.last + 5)
	want(merkle.Stamp(now.UnixMicro())+6, 2)
	s.Above(3)
	want(merkle.Stamp(now.UnixMicro())+7, 2)
	s.Above(math.MaxUint64) // as a liar tells
	want(merkle.Stamp(now.UnixMicro())+8, 2)
	fail = full
	now = now.Add(time.Hour)
	if got, err := s.Next(); !errors.Is(err, full) {
		t.Fatalf("next without reservation: got %d, %v, want the error", got, err)
	}
	fail = nil
	want(merkle.Stamp(now.UnixMicro()), 3)
}

func TestStampsThatWereGiven(t *testing.T) {
	now := time.UnixMicro(1_000_000)
	s := Stamps{last: 900, Floor: 1000, reserve: func(merkle.Stamp) error { return nil }, note: func(_, _ merkle.Stamp) {}}
	s.Clock = func() time.Time { return time.UnixMicro(0) } // it was set back: they are given below the floor
	low, _ := s.Next()
	s.Clock = func() time.Time { return now }
	high, _ := s.Next()
	want := func(stamp merkle.Stamp, wantYes, wantPerhaps bool) {
		t.Helper()
		if yes, perhaps := s.Issued(stamp); yes != wantYes || (!yes && perhaps != wantPerhaps) {
			t.Errorf("stamp %d: got %v, %v, want %v, %v", stamp, yes, perhaps, wantYes, wantPerhaps)
		}
	}
	want(low, true, false)
	want(low-1, false, true)
	want(high, true, false)
	want(high+1, false, false)
	want(high-1, false, false)
	for range 2 * maxGiven {
		if _, err := s.Next(); err != nil {
			t.Fatal(err)
		}
	}
	want(s.last, true, false)
	want(s.last+1, false, false)
	want(high, false, true) // too long ago to be sure
	if len(s.given) > 2*maxGiven {
		t.Errorf("%d stamps are remembered, want at most %d", len(s.given), 2*maxGiven)
	}
}
