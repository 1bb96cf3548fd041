package basestore

import (
	"testing"
	"time"

	"resonate/merkle"
)

func TestReplacedTextsAreNotPacked(t *testing.T) {
	var texts FreshTexts
	now := time.Now()
	for _, text := range []string{"replaced", "copied", "current"} {
		texts.Add("f", merkle.HashBlock([]byte(text)), []byte(text), now)
	}
	texts.Use("g", merkle.HashBlock([]byte("copied")))
	needs := func(_ string, h merkle.Hash) bool { return h == merkle.HashBlock([]byte("current")) }
	if early := texts.Take(10, 100, now, needs); len(early) > 0 {
		t.Errorf("got %d texts before they are due, want none", len(early))
	}
	taken := texts.Take(10, 100, now.Add(Delay), needs)
	if len(taken) != 2 || string(taken[0].Data) != "copied" || texts.Get(taken[1].Hash) == nil {
		t.Errorf("got %q, want the copied and the current text, still in memory", taken)
	}
	if texts.Drop(taken); texts.Len() != 0 {
		t.Errorf("got %d texts after Drop, want none", texts.Len())
	}
}

func TestSteadyArrivalsAreNoRush(t *testing.T) {
	var r BulkDetector
	now := time.Now()
	for range 10 * rushFiles {
		now = now.Add(10 * time.Millisecond)
		if r.Add(1, now); r.Lasts(now) > 0 {
			t.Fatal("got a rush at 100 files a second")
		}
	}
	if r.Add(rushFiles, now); r.Lasts(now) != Delay {
		t.Errorf("got a rush of %v, want %v", r.Lasts(now), Delay)
	}
}

func TestEachRushAdmitsItsFirstLongTexts(t *testing.T) {
	var r BulkDetector
	now := time.Now()
	for range 2 {
		r.Add(rushFiles+1, now)
		for i := range 2 * crowdedBytes / MaxText {
			if got, want := r.Admit(MaxText, now), i <= crowdedBytes/MaxText; got != want || !r.Admit(shortText, now) {
				t.Errorf("long text %d: got %v, want %v, and each short one", i, got, want)
			}
		}
		now = now.Add(2 * Delay)
	}
}
