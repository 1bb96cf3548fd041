package device

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"sync/atomic"
)

// serialStream is the stream of a session. It hands the SFTP library a request only when that has answered the last
// one.
//
// The library would run reads and writes beside each other, and beside all other requests. Overlapping writes could
// then change places, and the answers behind a slow request would pile up in memory.
type serialStream struct {
	ctx    context.Context
	cancel func()
	in     *bufio.Reader
	out    io.Writer
	busy   chan struct{} // has a token from a request until its answer

	unanswered atomic.Int32 // the requests that have been read: that one, and one that waits

	unread int64  // bytes of the request that is being read
	unsent []byte // answers; the library writes each in two parts
	held   int    // the bytes of the complete ones among them
}

const (
	lengthSize = 4   // of the number with which each packet begins
	maxHeld    = 256 // bytes of short answers that wait to be sent with the next
)

func newTurns(ctx context.Context, cancel func(), stream io.ReadWriter) *serialStream {
	return &serialStream{ctx: ctx, cancel: cancel, in: bufio.NewReader(stream), out: stream, busy: make(chan struct{}, 1)}
}

func (t *serialStream) Read(p []byte) (int, error) {
	if t.unread == 0 {
		length, err := t.in.Peek(lengthSize)
		if err != nil {
			return 0, err
		}
		t.unread = lengthSize + int64(binary.BigEndian.Uint32(length)) // the library refuses one that is too long
	}
	n, err := t.in.Read(p[:min(int64(len(p)), t.unread)])
	if t.unread -= int64(n); t.unread == 0 {
		t.unanswered.Add(1)
		select {
		case t.busy <- struct{}{}:
		case <-t.ctx.Done():
			return 0, t.ctx.Err()
		}
	}
	return n, err
}

func (t *serialStream) Write(p []byte) (int, error) {
	t.unsent = append(t.unsent, p...)
	if last := t.unsent[t.held:]; len(last) < lengthSize || len(last)-lengthSize < int(binary.BigEndian.Uint32(last)) {
		return len(p), nil
	}
	follows := t.unanswered.Add(-1) > 0
	<-t.busy // the next request is served while this answer is sent
	if t.held = len(t.unsent); follows && t.held < maxHeld {
		return len(p), nil
	}
	_, err := t.out.Write(t.unsent)
	if t.unsent, t.held = t.unsent[:0], 0; err != nil {
		t.cancel()
	}
	return len(p), err
}

// Close ends the session.
func (t *serialStream) Close() error {
	t.cancel()
	return nil
}
