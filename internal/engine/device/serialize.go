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
//
// The library also turns FSTAT and FSETSTAT into requests for the path that was opened, where another file may be by
// now. So the stream notes which handle they name.
type serialStream struct {
	ctx    context.Context
	cancel func()
	in     *bufio.Reader
	out    io.Writer
	busy   chan struct{} // has a token from a request until its answer

	unanswered atomic.Int32 // the requests that have been read: that one, and one that waits

	// These belong to the request that has the token.
	opened  handle // with which it is answered
	subject handle // that it names, if it is an FSTAT or an FSETSTAT
	handles map[string]handle

	kind   byte   // of the request that is being read
	named  string // its handle, if that matters
	unread int64  // its remaining bytes
	unsent []byte // answers; the library writes each in two parts
	held   int    // the bytes of the complete ones among them
}

const (
	lengthSize = 4   // of the number with which each packet begins
	maxHeld    = 256 // bytes of short answers that wait to be sent with the next
)

// The kinds of packets that begin, describe and end a handle. Each has a length, its kind, a number, and the handle.
const (
	packetClose    = 4
	packetFstat    = 8
	packetFsetstat = 10
	packetHandle   = 102

	handleOffset = lengthSize + 1 + 4
	maxHead      = 64 // bytes of a packet that include any handle of the library
)

// handleIn returns the kind of a packet, and its handle if it has one of those kinds.
func handleIn(packet []byte) (kind byte, name string) {
	if len(packet) < handleOffset+lengthSize {
		return 0, ""
	}
	switch kind = packet[lengthSize]; kind {
	case packetClose, packetFstat, packetFsetstat, packetHandle:
		size, rest := binary.BigEndian.Uint32(packet[handleOffset:]), packet[handleOffset+lengthSize:]
		name = string(rest[:min(int64(size), int64(len(rest)))])
	}
	return kind, name
}

func newTurns(ctx context.Context, cancel func(), stream io.ReadWriter) *serialStream {
	return &serialStream{
		ctx: ctx, cancel: cancel, in: bufio.NewReader(stream), out: stream, busy: make(chan struct{}, 1), handles: make(map[string]handle),
	}
}

func (t *serialStream) Read(p []byte) (int, error) {
	if t.unread == 0 {
		length, err := t.in.Peek(lengthSize)
		if err != nil {
			return 0, err
		}
		t.unread = lengthSize + int64(binary.BigEndian.Uint32(length)) // the library refuses one that is too long
		head, _ := t.in.Peek(int(min(t.unread, maxHead)))              // the reads return an error
		t.kind, t.named = handleIn(head)
	}
	n, err := t.in.Read(p[:min(int64(len(p)), t.unread)])
	if t.unread -= int64(n); t.unread == 0 {
		t.unanswered.Add(1)
		select {
		case t.busy <- struct{}{}:
			if t.subject = t.handles[t.named]; t.kind == packetClose {
				delete(t.handles, t.named)
			}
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
	if kind, name := handleIn(t.unsent[t.held:]); kind == packetHandle {
		t.handles[name] = t.opened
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
