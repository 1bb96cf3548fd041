package transfer

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"
)

// endless is a stream whose peer does not answer its end.
type endless struct {
	io.ReadWriteCloser
	over <-chan struct{}
}

// TestPeerThatDoesNotEndAStream has a peer neither answer nor let go of who waits: the session ends.
func TestPeerThatDoesNotEndAStream(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancelCause(t.Context())
	s := &timeoutStream{ReadWriteCloser: endless{over: ctx.Done()}, peer: NewSource(Link{Cancel: cancel}), limit: 10 * time.Millisecond}
	if _, err := s.Read(make([]byte, 1)); !errors.Is(err, errSilent) || !errors.Is(context.Cause(ctx), errSilent) {
		t.Errorf("got %v, and the session ended for %v; want %v", err, context.Cause(ctx), errSilent)
	}
}

func (endless) Close() error               { return nil }
func (e endless) Read([]byte) (int, error) { <-e.over; return 0, io.EOF }
