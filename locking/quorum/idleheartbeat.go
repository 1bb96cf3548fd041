package quorum

import (
	"sync"
	"time"

	"resonate/pkg/timers"
)

// This file keeps an idle leader from waking up for heartbeats that its followers do not need yet. heartbeatlease.go
// says how long they wait for one.

// A heartbeatAligner makes an idle leader's heartbeats happen together. Raft runs a goroutine per follower, which sends
// a heartbeat a tenth of its timeout after each answer. The transport answers most of these by itself, without sending
// them. Still, waking those goroutines independently would be most of an idle leader's work. So they all wait for the
// same tick, and Raft is then made to send again at once.
type heartbeatAligner struct {
	every   time.Duration // half of Raft's LeaderLeaseTimeout, so that a tick may be that much late
	sendNow func()        // makes Raft send heartbeats at once

	mu   sync.Mutex
	next chan struct{} // closed at the next common tick; nil if no heartbeat waits
}

// beat returns a channel that is closed at the next tick, when the heartbeats to all followers are due together.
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
			u.sendNow()
			close(next)
		})
	}
	return u.next
}

// delayIdleHeartbeat blocks until the next common tick of all followers' heartbeats if q is a heartbeat that need not
// be sent before then, and reports whether it did.
func (t *transport) delayIdleHeartbeat(p *peer, q *request) bool {
	if !q.heartbeat() || p.skippableFor(q, t.interval()) <= t.aligner.every {
		return false
	}
	select {
	case <-t.aligner.beat():
	case <-p.wake:
		t.aligner.sendNow()
	case <-t.ctx.Done():
	}
	return true
}
