package timers

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimeoutCountsFromTheLastProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := WithIdleTimeout(t.Context(), time.Second)
		defer cancel()
		part, cancelPart := context.WithCancel(ctx)
		defer cancelPart()
		begun := time.Now()
		for range 10 {
			time.Sleep(900 * time.Millisecond)
			ResetIdle(part)
		}
		<-part.Done()
		if took := time.Since(begun); took != 10*time.Second || ctx.Err() != context.DeadlineExceeded {
			t.Errorf("it ended after %v with %v, want 10s and %v", took, ctx.Err(), context.DeadlineExceeded)
		}
	})
}

func TestCancelIsNoTimeout(t *testing.T) {
	ctx, cancel := WithIdleTimeout(t.Context(), time.Hour)
	if cancel(); ctx.Err() != context.Canceled {
		t.Errorf("got %v, want %v", ctx.Err(), context.Canceled)
	}
}
