package sshconn

import (
	"sync"
	"time"
)

// Backlog returns how many written bytes wait in the kernel or for Config.MaxSend, and the bytes a second at which they
// leave. The rate is 0 if none wait, or while it is not measured yet. known is false if the system does not say, or the
// session does not run over TCP.
func (s *Session) Backlog() (bytes, rate int64, known bool) {
	if bytes, rate = s.control.wire.rates.send.backlog(); bytes > 0 {
		return bytes, rate, true
	}
	var acked int64
	for _, l := range s.links() {
		n, a, ok := sendQueue(l.wire.Conn)
		if !ok {
			return 0, 0, false
		}
		bytes, acked = bytes+n, acked+a
	}
	return bytes, s.drain.sample(bytes > 0, acked, time.Now()), true
}

const (
	leastDrain = 10 * time.Millisecond // of measurements, for a rate
	drainSpan  = time.Second / 4       // over which the rate is averaged
)

// A drainMeter measures the rate of a line while bytes wait for it. The kernel's own estimate covers one round trip,
// and a burst makes it a hundred times too high.
type drainMeter struct {
	mu      sync.Mutex
	waiting bool // at the last sample
	acked   int64
	at      time.Time

	bytes int64 // acknowledged between samples at which bytes were waiting
	took  time.Duration
}

// sample takes the bytes that are acknowledged so far. It returns the rate in bytes a second, or 0 if that is not known
// yet or nothing waits.
func (m *drainMeter) sample(waiting bool, acked int64, now time.Time) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if waiting && m.waiting && acked >= m.acked { // less: a connection has gone
		m.bytes += acked - m.acked
		if m.took += now.Sub(m.at); m.took > drainSpan {
			m.bytes, m.took = m.bytes/2, m.took/2
		}
	}
	m.waiting, m.acked, m.at = waiting, acked, now
	if !waiting || m.took < leastDrain {
		return 0
	}
	return max(1, int64(float64(m.bytes)/m.took.Seconds()))
}
