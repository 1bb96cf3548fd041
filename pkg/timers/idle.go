package timers

import (
	"context"
	"errors"
	"sync"
	"time"
)

// This file provides time-outs that measure silence, not work. The caller of a wait sets the limit, and the code
// that waits reports progress, which starts the limit again.

type key struct{}

// A timeout is a context with an idle time-out.
type timeout struct {
	context.Context
	limit time.Duration

	mu    sync.Mutex
	timer *time.Timer
	left  int // steps
}

// steps is the number of timers in a row that make up a limit. A stall of this process, however long, uses up one.
const steps = 8

// WithIdleTimeout returns a context that ends with context.DeadlineExceeded when limit has passed without a call of
// ResetIdle.
func WithIdleTimeout(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	t := &timeout{Context: ctx, limit: limit, left: steps}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(limit/steps, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.left--; t.left > 0 && ctx.Err() == nil {
			t.timer.Reset(limit / steps)
		} else {
			cancel(context.DeadlineExceeded)
		}
	})
	return t, func() {
		t.timer.Stop()
		cancel(nil)
	}
}

// ResetIdle reports progress to the idle time-out of ctx, if it has one. Any goroutine may call it.
func ResetIdle(ctx context.Context) {
	if t, ok := ctx.Value(key{}).(*timeout); ok && t.Err() == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.left = steps
		t.timer.Reset(t.limit / steps)
	}
}

func (t *timeout) Value(k any) any {
	if k == (key{}) {
		return t
	}
	return t.Context.Value(k)
}

func (t *timeout) Err() error {
	if errors.Is(context.Cause(t.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return t.Context.Err()
}
