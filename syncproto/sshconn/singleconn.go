package sshconn

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// A command, such as ssh(1), has one stream to the peer. A second connection would cost a handshake and perhaps a
// process, and its data would still wait in that stream. So the control connection then carries the block channels
// too. The rate limits apply to its channels, because a throttled connection would delay the messages.

// errNeedsPair means that the peer is older than release 0.8. It sends its hello only after a second connection, and
// the node needs that hello to refuse the peer, and to remember that it is not lost.
var errNeedsPair = errors.New("peer refused to use one connection")

// singleMark follows the hello of a dialler that wants no second connection. A peer that understands it starts the
// session at once, and answers singleRequest with its instance.
const singleMark = 1

// wantsSingle reports whether the extra data of a control channel has singleMark.
func wantsSingle(extra []byte) bool {
	return len(extra) > tokenSize+instanceSize && extra[tokenSize+instanceSize] == singleMark
}

// useSingle opens the control stream, and completes a session on its connection. That takes one round trip.
func (m *Mesh) useSingle(soon context.Context, c *claim, greeting []byte) error {
	s := m.newSession(m.ctx, c, c.control)
	stop := context.AfterFunc(soon, c.control.close)
	opened := make(chan error)
	go func() {
		var err error
		c.stream.Channel, err = c.control.open(soon, controlChannel, append(greeting, singleMark))
		opened <- err
	}()
	ok, answer, err := c.control.conn.SendRequest(singleRequest, true, nil)
	err = cmp.Or(<-opened, err)
	stop()
	switch {
	case err != nil:
		err = m.whyRefused(c, err)
	case !ok:
		err = errNeedsPair
	default:
		err = m.complete(c, s, answer)
	}
	if err != nil {
		s.end(err)
	}
	return err
}

// beat lets the peer of a single connection hear of this node while it only receives. An ordinary keep-alive would not
// do: the next one is sent only after its answer, which waits behind the peer's data.
func (s *Session) beat(every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	w := s.control.wire
	for sent := w.sent.Load(); ; sent = w.sent.Load() {
		select {
		case <-tick.C:
		case <-s.ctx.Done():
			return
		}
		if w.sent.Load() == sent {
			s.control.conn.SendRequest(keepaliveRequest, false, nil) // watch notices a broken connection
		}
	}
}

// limited returns a channel of the session to which the rate limits apply, unless they apply to its connection.
func (s *Session) limited(c Stream, bulk bool) Stream {
	if !s.single {
		return c
	}
	ctx, cancel := context.WithCancel(s.ctx)
	return &limitedStream{c, s.control.wire.rates, bulk, ctx, cancel}
}

// A limitedStream is a channel of a single connection.
type limitedStream struct {
	Stream
	rates  *rates
	bulk   bool // throttled; otherwise its traffic is only counted
	ctx    context.Context
	cancel context.CancelFunc
}

func (c *limitedStream) Read(p []byte) (int, error) { return c.rates.read(c.ctx, c.Stream, p, c.bulk) }

func (c *limitedStream) Write(p []byte) (int, error) {
	return c.rates.write(c.ctx, c.Stream, p, c.bulk)
}

// Close also unblocks reads and writes that are waiting for the rate limit.
func (c *limitedStream) Close() error {
	c.cancel()
	return c.Stream.Close()
}
