package lockservice

import (
	"testing"
	"time"
)

func TestJumpOfTheWallClockDropsTheLease(t *testing.T) {
	t.Parallel()
	a := start(t, 1, t.TempDir())
	oneTable(t, a)
	until(t, "a valid lease", a.d.Guaranteed)
	a.d.mu.Lock()
	now := a.d.now()
	a.d.lastWallLead -= time.Hour
	a.d.noticeSuspend(now)
	guaranteed := a.d.holder.LeaseValid(now)
	a.d.mu.Unlock()
	if guaranteed {
		t.Error("the lease is valid after the wall clock has jumped")
	}
	until(t, "a valid lease again", a.d.Guaranteed)
}
