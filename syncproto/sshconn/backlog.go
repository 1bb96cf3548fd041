package sshconn

import (
	"cmp"
	"sync"
	"time"
)

// Backlog returns how many written bytes wait in the kernel or for Config.MaxSend, and the bytes a second at which they
// leave. The rate is 0 unless it was measured lately. known is false if the system does not say, or the session does
// not run over TCP.
func (s *Session) Backlog() (bytes, rate int64, known bool) {
	if bytes, rate = s.rates().send.backlog(); bytes > 0 {
		return bytes, rate, true
	}
	_, bytes, rate, known = s.sampleQueues()
	return bytes, rate, known
}

// ControlBacklog returns how many bytes of the control connection wait for the line, in the kernel or further on, and
// the bytes a second that the line carries.
func (s *Session) ControlBacklog() (bytes, rate int64) {
	unsent, _, drained, _ := s.sampleQueues()
	bytes, rate = s.flight.backlog(time.Now())
	return max(bytes, unsent), cmp.Or(drained, rate)
}

// sampleQueues returns the unsent bytes of the control connection and of all connections, and the rate of the line.
func (s *Session) sampleQueues() (control, unsent, rate int64, known bool) {
	var all queueState
	for _, l := range s.links() {
		q, ok := sendQueue(l.wire.Conn)
		if !ok {
			return 0, 0, 0, false
		}
		if l == s.control {
			control = q.unsent
		}
		all = queueState{all.unsent + q.unsent, all.acked + q.acked, all.stalled + q.stalled}
	}
	return control, all.unsent, s.drain.sample(all, time.Now()), true
}

// A queueState describes the send queues of TCP connections.
type queueState struct {
	unsent, acked int64 // bytes; acked is a total
	stalled       int64 // total microseconds for which the receiver's window was full
}

const (
	// A rate needs a full line for leastDrain, or for leastBytes. A busy kernel can stall a line for over 10 ms.
	leastDrain = 100 * time.Millisecond
	leastBytes = 512 << 10

	drainSpan  = time.Second / 4 // over which the rate is averaged
	drainValid = 5 * time.Second // how long a measurement counts

	// A peak is measured over peakBytes, which is more than a line passes as a burst. The count restarts after
	// peakSpan, so that it does not include a pause.
	peakBytes = 1 << 20
	peakSpan  = 40 * time.Millisecond
)

// A drainMeter measures the rate of a line while bytes wait for it. The kernel's own estimate covers one round trip,
// and a burst makes it a hundred times too high.
//
// Bytes also wait while the processors are busy, and a fast line then looks slow. So time in which the receiver did not
// read is left out, and the rate is never less than what the line has lately carried.
type drainMeter struct {
	mu   sync.Mutex
	last queueState
	at   time.Time // of last

	bytes    int64 // acknowledged between samples at which bytes were waiting for the line
	took     time.Duration
	measured time.Time // when that last grew

	mark   int64 // the acknowledged bytes at markAt, from which the next peak is measured
	markAt time.Time
	peak   int64 // the highest rate, measured at peakAt
	peakAt time.Time
}

// sample returns the rate in bytes a second, or 0 if that was not measured lately.
func (m *drainMeter) sample(q queueState, now time.Time) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.measured) > drainValid {
		m.bytes, m.took = 0, 0
	}
	switch {
	case m.at.IsZero() || q.acked < m.last.acked: // a connection has gone
		m.mark, m.markAt = q.acked, now
	case q.unsent > 0 && m.last.unsent > 0 && q.stalled == m.last.stalled:
		m.bytes, m.measured = m.bytes+q.acked-m.last.acked, now
		if m.took += now.Sub(m.at); m.took > drainSpan {
			m.bytes, m.took = m.bytes/2, m.took/2
		}
	}
	m.last, m.at = q, now
	m.samplePeak(q.acked, now)
	if m.took < leastDrain && (m.bytes < leastBytes || m.took <= 0) {
		return 0
	}
	return max(1, m.peak, perSecond(m.bytes, m.took))
}

func (m *drainMeter) samplePeak(acked int64, now time.Time) {
	if now.Sub(m.peakAt) > drainValid {
		m.peak = 0
	}
	switch bytes, took := acked-m.mark, now.Sub(m.markAt); {
	case bytes >= peakBytes && took > 0:
		if rate := perSecond(bytes, took); rate > m.peak {
			m.peak, m.peakAt = rate, now
		}
	case took < peakSpan:
		return
	}
	m.mark, m.markAt = acked, now
}

func perSecond(bytes int64, d time.Duration) int64 { return int64(float64(bytes) / d.Seconds()) }
