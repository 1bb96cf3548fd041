package web

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestIdleOnlyAfterThePageIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Server
		s.pages.Add(1)
		time.AfterFunc(time.Hour+time.Second, func() { s.pages.Add(-1) })
		began := time.Now()
		s.awaitIdle(t.Context())
		if got, want := time.Since(began), time.Hour+idleExit; got != want {
			t.Errorf("returned after %v, want %v", got, want)
		}
	})
}
