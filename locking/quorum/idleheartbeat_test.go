package quorum

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// However many heartbeats wait, and since when, Raft is woken once for all.
func TestIdleHeartbeatsWakeRaftOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // whose clock begins at midnight
		pressed := 0
		u := heartbeatAligner{every: time.Second, sendNow: func() { pressed++ }}
		var wg sync.WaitGroup
		began := time.Now()
		for i := range 3 {
			time.Sleep(100 * time.Millisecond)
			beat := u.beat()
			wg.Go(func() {
				<-beat
				if took := time.Since(began); took != time.Second {
					t.Errorf("the beat came to the heartbeat %d after %v, want 1 s", i, took)
				}
			})
		}
		wg.Wait()
		time.Sleep(time.Hour)
		if pressed != 1 {
			t.Errorf("Raft was made to ask %d times, want once", pressed)
		}
		<-u.beat()
		if pressed != 2 {
			t.Errorf("after the next beat Raft was made to ask %d times, want twice", pressed)
		}
	})
}
