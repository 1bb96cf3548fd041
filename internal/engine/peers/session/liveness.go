package session

import (
	"io"
	"sync/atomic"
	"time"

	"resonate/syncproto"
)

// This file decides whether a peer is still worth waiting for.
//
// A connected peer is absent when it has owed an answer for SilentTime, and has sent no byte in that time (Silence).
// Its session stays open, and the next byte from it ends the absence. Time in which this process did not run is not
// counted. Separately, a peer is progressing while it is seen to work on the changes that it was announced
// (reportWork).

// SilentTime is how long a node may owe an answer before it counts as absent. An election of the lock service's leader
// is over by then.
const SilentTime = 2500 * time.Millisecond

// A Silence measures how long a peer has owed an answer and sent nothing at all. TCP may take half a minute to notice a
// dead connection. Every byte counts, on any stream: on a slow line a whole message can take seconds.
type Silence struct {
	since time.Time // when the oldest unanswered request was sent; zero: there is none
	// Shared is true once the other peers were asked to test whether this peer answers them.
	Shared bool

	heard atomicTime

	asked   atomicTime // a copy of since for watch, which runs outside the loop
	check   atomicTime // when watch is due next; zero: it is not scheduled
	resumed atomicTime // when watch last found that this process had stalled
}

// stallStep is the interval at which a Silence checks that this process is running. A check that is overdue by another
// stallStep shows a stall, during which the peer's answer could not be read.
const stallStep = SilentTime / 5

// watch detects that this process has not been running, so that the lost time does not count against the peer. It
// reschedules itself until SilentTime has passed since both the request and the last such stall.
func (s *Silence) watch() {
	if s.stalled() {
		s.resumed.note()
	}
	if min(time.Since(s.asked.get()), time.Since(s.resumed.get())) >= SilentTime {
		s.check.at.Store(nil)
		return
	}
	s.check.at.Store(new(time.Now().Add(stallStep)))
	time.AfterFunc(stallStep, s.watch)
}

// stalled reports whether watch is overdue, which means that this process has not been running.
func (s *Silence) stalled() bool {
	due := s.check.get()
	return !due.IsZero() && time.Since(due) > stallStep
}

// An atomicTime is a time that any goroutine may set.
type atomicTime struct{ at atomic.Pointer[time.Time] }

func (m *atomicTime) note() { m.at.Store(new(time.Now())) }

func (m *atomicTime) get() time.Time {
	if at := m.at.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// Asked records that the peer was sent a request that it should answer at once.
func (s *Silence) Asked(now time.Time) {
	if s.since.IsZero() {
		s.since = now
		s.asked.note()
		if s.check.get().IsZero() {
			s.watch()
		}
	}
}

// answered notes a message from the peer, and reports whether the peer may have counted as absent.
func (s *Silence) answered() (late bool) {
	late = s.Waiting() && time.Since(s.since) >= SilentTime
	s.since, s.Shared = time.Time{}, false
	return late
}

// Waiting reports whether the peer owes an answer.
func (s *Silence) Waiting() bool { return !s.since.IsZero() }

// Heard returns when the last byte came from the peer.
func (s *Silence) Heard() time.Time { return s.heard.get() }

// Left returns the time left until the peer counts as absent, if it stays silent.
func (s *Silence) Left(now time.Time) time.Duration {
	if s.since.IsZero() || s.stalled() {
		return SilentTime
	}
	return SilentTime - max(0, min(now.Sub(s.since), now.Sub(s.Heard()), now.Sub(s.resumed.get())))
}

// Absent reports whether the peer has been silent for so long that callers should stop waiting for it.
func (s *Silence) Absent(now time.Time) bool { return s.Left(now) <= 0 }

// A heardStream is a stream of a session. It notes when bytes arrive.
type heardStream struct {
	io.ReadWriteCloser
	heard *atomicTime
}

func (h heardStream) Read(b []byte) (int, error) {
	n, err := h.ReadWriteCloser.Read(b)
	if n > 0 {
		h.heard.note()
	}
	return n, err
}

// A node that waits for a peer to apply its changes cannot see the progress: network buffers hold megabytes, the peer
// may fetch from a third node, and then it flushes. So a busy peer sends a work report at intervals, which is an empty
// Ack. Serving blocks to the peer counts as a report too.

// workReportInterval is the time between the empty Acks by which a node tells a peer that it is still fetching or
// applying that peer's changes.
const workReportInterval = 2 * time.Second

// reportWork sends p an empty Ack, as a sign of progress, every workReportInterval for as long as its versions are
// being fetched or applied.
func (s *Manager) reportWork(p *Peer, now time.Time) {
	if now.Before(p.reportAt) {
		s.loop.WakeIn(p.reportAt.Sub(now))
		return
	}
	switch first := p.reportAt.IsZero(); {
	case first && s.work.Receiving(p): // start the timer; Applying is too slow to call in each turn
	case !first && s.work.Applying(p):
		s.Send(p, &syncproto.Ack{})
	default:
		p.reportAt = time.Time{}
		return
	}
	p.reportAt = now.Add(workReportInterval)
	s.loop.WakeIn(workReportInterval)
}

// Progressing reports whether the peer has lately been seen to work on changes that it was announced.
func (p *Peer) Progressing(now time.Time) bool {
	const lately = workReportInterval + time.Second
	return now.Sub(p.worked.get()) < lately || len(p.out) > 0 && now.Sub(p.lastAck) < lately
}
