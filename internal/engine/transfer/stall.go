package transfer

import (
	"errors"
	"io"
	"sync/atomic"
	"time"
)

// silentTime is how long a peer may leave all requests unanswered before other peers are asked. Its disk may hang while
// its connection is alive. All streams of a peer count together, because they share its link and its rate limits.
const silentTime = time.Minute

// listSpeed is the assumed minimum speed, in bytes a second, at which a peer reads a file to build its block list.
const listSpeed = 10 << 20

var errSilent = errors.New("the peer is connected, but sends no content: its disk may be hanging")

// A timeoutStream is a block stream whose reads fail when the peer is silent for too long. The stream is read only
// while an answer is due.
type timeoutStream struct {
	io.ReadWriteCloser
	peer   *Source
	limit  time.Duration
	ceased atomic.Bool // closed after a timeout
}

func (p *timeoutStream) Read(b []byte) (int, error) {
	var done atomic.Bool
	began, limit := time.Now(), p.limit
	var look func()
	look = func() {
		last := began
		if heard := p.peer.heard.Load(); heard != nil && heard.After(began) {
			last = *heard // data arrived on another stream
		}
		switch rest := limit - time.Since(last); {
		case done.Load():
		case rest > 0:
			time.AfterFunc(rest, look)
		case p.ceased.Load(): // the peer does not confirm the close either
			p.peer.Cancel(errSilent)
		default:
			p.peer.mute.Store(1)
			p.ceased.Store(true)
			_ = p.Close() // ends the read as soon as the peer confirms
			time.AfterFunc(limit, look)
		}
	}
	defer time.AfterFunc(limit, look).Stop()
	n, err := p.ReadWriteCloser.Read(b)
	done.Store(true)
	if n > 0 {
		now := time.Now()
		p.peer.heard.Store(&now)
		p.peer.mute.Store(0)
	}
	if err != nil && p.ceased.Load() {
		err = errSilent
	}
	return n, err
}
