package sshconn

import (
	"sync"
	"time"
)

// The kernel's queue ends where the TCP connection does. An ssh process, a tunnel or a relay has buffers of its own,
// and some systems do not report the queue at all. But a keep-alive follows the data on its connection, so its answer
// shows that all earlier bytes have arrived. While the control stream carries much data, one is always under way.

const (
	confirmBytes = 32 << 10 // written bytes after which a keep-alive is sent

	// The line is taken to hold what it carries in flightTrips round trips and lateTime. The second round trip lets the
	// rate grow.
	flightTrips = 2
	lateTime    = 30 * time.Millisecond // by which a busy peer may answer late
	minFlight   = 64 << 10

	firstRate = 8 << 20 // bytes a second, until the line has been measured
	maxRate   = 2 << 30
)

// A flightMeter follows the bytes of the control stream until the peer has them. It is safe for concurrent use.
type flightMeter struct {
	mu      sync.Mutex
	written int64 // in all
	asked   int64 // of those, before the last keep-alive
	arrived int64 // of those, before the last one that was answered

	askedAt time.Time

	rtt      time.Duration // without the time that a keep-alive waits behind data
	rate     int64         // bytes a second
	measured time.Time     // when the rate was last sampled
}

// wrote counts bytes, and reports whether a keep-alive should follow them.
func (m *flightMeter) wrote(n int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.written += int64(n)
	return m.written-m.asked >= confirmBytes
}

// ask notes that a keep-alive is sent.
func (m *flightMeter) ask(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.asked, m.askedAt = m.written, now
}

// answered notes that the keep-alive was answered. rtt is what it has shown of the round trip.
func (m *flightMeter) answered(rtt time.Duration, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	bytes, took := m.asked-m.arrived, now.Sub(m.askedAt)
	if m.arrived = m.asked; m.rtt == 0 || rtt < m.rtt || bytes < confirmBytes && now.Sub(m.measured) > drainValid {
		m.rtt = rtt
	}
	if bytes < confirmBytes {
		return
	}
	rate, sample := m.rateAt(now), perSecond(bytes, max(took, time.Microsecond))
	if waited := took > m.rtt+lateTime; waited || sample > rate { // else the line had room for more
		rate = min(max(sample, rate/2), 2*rate, maxRate)
	}
	m.rate, m.measured = rate, now
}

func (m *flightMeter) rateAt(now time.Time) int64 {
	if m.rate == 0 || now.Sub(m.measured) > drainValid && m.written-m.arrived < confirmBytes {
		return firstRate
	}
	return m.rate
}

// roundTrip returns the round-trip time, or 0 before the first answer.
func (m *flightMeter) roundTrip() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.rtt
}

// backlog returns how many of the unconfirmed bytes the line has no room for, and its rate in bytes a second.
func (m *flightMeter) backlog(now time.Time) (bytes, rate int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	rate = m.rateAt(now)
	room := max(minFlight, int64(float64(rate)*(flightTrips*m.rtt+lateTime).Seconds()))
	// Without this estimate for the time between two answers, the line would run empty before each.
	arrived := min(m.asked, m.arrived+int64(float64(rate)*min(now.Sub(m.askedAt), time.Minute).Seconds()))
	return max(0, m.written-arrived-room), rate
}

// A meteredStream is the control stream of a session.
type meteredStream struct {
	Stream
	s *Session
}

func (c meteredStream) Write(p []byte) (int, error) {
	n, err := c.Stream.Write(p)
	if c.s.flight.wrote(n) {
		signal(c.s.control.kick)
	}
	return n, err
}
