package quorum

import (
	"sync"
	"time"
)

// heartbeatLease lets a follower trust its leader without frequent heartbeats. Each heartbeat promises when the next
// will arrive. Until then, and while its stream stays open, the leader is presumed alive, and Raft's timeout is
// extended to match. An idle table thus costs one message every few seconds, and no Raft work in between.
//
// When the credit ends, the timeout is reset to the usual one, and Raft checks it at once. A leader whose stream closes
// is thus detected as soon as it has been silent for the usual timeout, which it usually has by then. One that just
// goes silent, as in a power cut, is detected when the credit expires, or soon after Suspect.
type heartbeatLease struct {
	usual time.Duration       // Raft's timeout without credit
	clock func(time.Duration) // sets Raft's timeout, and makes Raft check it at once

	mu    sync.Mutex
	from  *caller // the leader that has credit, or nil
	last  NodeID  // the last leader that had credit
	heard time.Time
	until time.Time
	timer *time.Timer // runs expire no later than until; nil before the first credit
}

// give presumes the leader on a stream alive until its next heartbeat is overdue. If next is 0, the message was not a
// heartbeat, and the last promise still applies.
func (c *heartbeatLease) give(from *caller, next time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.heard = time.Now()
	if next == 0 && c.from != nil && c.from.id == from.id {
		return
	}
	c.from, c.last = from, from.id
	c.until = c.heard.Add(next + c.usual)
	c.clock(next + c.usual)
	if c.timer == nil {
		c.timer = time.AfterFunc(next+c.usual, c.expire)
		return
	}
	c.timer.Reset(next + c.usual)
}

// cut ends the credit after at most d. It returns the leader that has it, or nil.
func (c *heartbeatLease) cut(d time.Duration) *caller {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shorten(time.Now().Add(d))
	return c.from
}

// lost ends the credit of the leader on a closed stream, and reports whether it had any.
func (c *heartbeatLease) lost(from *caller) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.from != from {
		return false
	}
	c.shorten(time.Now())
	return true
}

func (c *heartbeatLease) shorten(until time.Time) {
	if c.from != nil && until.Before(c.until) {
		c.until = until
		c.timer.Reset(time.Until(until))
	}
}

// expire ends the credit once it has run out and the leader has also been silent for the usual timeout, so that Raft's
// immediate check finds the leader missing.
func (c *heartbeatLease) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.from == nil {
		return
	}
	if left := max(time.Until(c.until), c.usual-time.Since(c.heard)); left > 0 {
		c.timer.Reset(left)
		return
	}
	c.from = nil
	c.clock(c.usual)
}

// void ends the credit at once, because this node is not following a leader.
func (c *heartbeatLease) void() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.from != nil {
		c.from = nil
		c.clock(c.usual)
	}
}

// leader returns the last leader that had credit.
func (c *heartbeatLease) leader() NodeID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// heardSince reports whether a leader was heard from after t.
func (c *heartbeatLease) heardSince(t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.heard.After(t)
}

// stop ends the credit and stops its timer.
func (c *heartbeatLease) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.from = nil
	if c.timer != nil {
		c.timer.Stop()
	}
}
