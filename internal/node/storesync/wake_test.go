package storesync

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWakingEndsTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Store{o: Options{Poll: time.Minute}, wake: make(signal, 1)}
		longest := retryPolls * s.o.Poll // after many failures
		s.again.at = time.Now().Add(s.again.pause.Next(longest, longest))
		woke := time.Now()
		s.Wake()
		s.awaitWork(t.Context())
		if got := time.Since(woke); got != 0 {
			t.Errorf("the round begins %v after waking, want at once", got)
		}

		s.again.plan(s.o.Poll) // that round fails, because the network is not back yet
		s.awaitWork(t.Context())
		if got := time.Since(woke); got != time.Second {
			t.Errorf("the second round begins %v after waking, want 1s", got)
		}
	})
}
