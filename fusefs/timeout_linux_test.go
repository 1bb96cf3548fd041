//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestLazyTimeoutStartsOnlyWhenAwaited(t *testing.T) {
	ctx, end := withLazyTimeout(t.Context(), time.Hour)
	if err := ctx.Err(); err != nil {
		t.Errorf("at first: %v", err)
	}
	end()
	<-ctx.Done()
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("at the end: got %v, want %v", err, context.Canceled)
	}
	ctx, end = withLazyTimeout(t.Context(), time.Millisecond)
	defer end()
	part, cancel := context.WithCancel(ctx)
	defer cancel()
	<-part.Done()
	if err := context.Cause(part); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("after its time: got %v, want %v", err, context.DeadlineExceeded)
	}
}
