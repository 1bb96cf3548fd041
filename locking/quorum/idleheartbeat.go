package quorum

import (
	"sync"
	"time"

	"resonate/pkg/timers"
)

// heartbeatAligner synchronizes an idle leader's heartbeats. Raft runs a goroutine per follower that sends a heartbeat
// a tenth of its timeout after each answer, and the transport answers those that need not be sent (see credit). If
// these goroutines woke independently, they would be most of an idle leader's work. So they all wait for the same tick,
// and Raft is then made to send again at once.
type heartbeatAligner struct {
	every time.Duration // half of the leader's lease, so that a tick may be that much late
	press func()        // makes Raft send heartbeats at once

	mu   sync.Mutex
	next chan struct{} // closed at the next beat; nil if nobody waits
}

// beat returns a channel that is closed at the next beat.
func (u *heartbeatAligner) beat() <-chan struct{} {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.next == nil {
		next := make(chan struct{})
		u.next = next
		// Align to the clock, so that delays do not accumulate. Raft checks its lease one timeout after the last
		// answers, which then coincides with every second beat.
		time.AfterFunc(timers.UntilTick(u.every), func() {
			u.mu.Lock()
			u.next = nil
			u.mu.Unlock()
			u.press()
			close(next)
		})
	}
	return u.next
}

// rest blocks until the next beat if q is a heartbeat that need not be sent before then, and reports whether it did.
func (t *transport) rest(p *peer, q *request) bool {
	if !q.heartbeat() || p.onCredit(q, t.interval()) <= t.pulse.every {
		return false
	}
	select {
	case <-t.pulse.beat():
	case <-p.wake:
		t.pulse.press()
	case <-t.ctx.Done():
	}
	return true
}
