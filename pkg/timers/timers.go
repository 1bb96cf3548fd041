// Package timers has waits that end with a context, periodic timers that are aligned to the wall clock, and time-outs
// that measure silence.
package timers

import (
	"context"
	"time"
)

// Sleep waits for d. If ctx ends before that, it returns the cause.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
