package transfer

import (
	"errors"
	"io"
	"sync/atomic"
	"time"
)

// silentTime is for how long a peer that is asked for content may send no byte of any, before others are asked: its disk may hang
// while its connection stands. All streams of a peer count together, since they share its line and its limits.
const silentTime = time.Minute

// listSpeed is how many bytes a second a peer reads at the least that must read a whole file to make its block list.
const listSpeed = 10 << 20

var errSilent = errors.New("the peer is connected, but sends no content: perhaps its disk hangs")

// A hearing is what the block streams to a peer know of its silence.
type hearing struct {
	heard atomic.Pointer[time.Time] // when content last came; nil: never
	mute  atomic.Int32              // 1: none came in time, or since
}

// A patientStream is a block stream whose reads end when the peer is silent for too long. Only who waits for an answer reads.
type patientStream struct {
	io.ReadWriteCloser
	peer   *Source
	limit  time.Duration
	ceased atomic.Bool // closed for silence
}

func (p *patientStream) Read(b []byte) (int, error) {
	var done atomic.Bool
	began, limit := time.Now(), p.limit
	var look func()
	look = func() {
		last := began
		if heard := p.peer.heard.Load(); heard != nil && heard.After(began) {
			last = *heard // over another stream
		}
		switch rest := limit - time.Since(last); {
		case done.Load():
		case rest > 0:
			time.AfterFunc(rest, look)
		case p.ceased.Load(): // it does not answer the end of the stream either
			p.peer.Cancel(errSilent)
		default:
			p.peer.mute.Store(1)
			p.ceased.Store(true)
			_ = p.Close() // which ends the read, as soon as the peer has answered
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
