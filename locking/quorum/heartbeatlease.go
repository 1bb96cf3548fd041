package quorum

import (
	"sync"
	"time"
)

// This file lets a follower trust its leader without frequent heartbeats, so that an idle machine is seldom woken.
// idleheartbeat.go has the leader's side.
//
// Each heartbeat promises when the next will arrive. That gives the leader a lease: until then, and while its stream
// stays open, the follower presumes it alive, and extends Raft's timeout to match. When the lease ends, the timeout
// returns to the usual one, and Raft checks it at once.
//
// So a leader whose stream closes is detected as soon as it has been silent for the usual timeout, which it usually has
// by then. One that just goes silent, as in a power cut, is detected when its lease expires, or soon after Suspect. The
// lease only delays elections. No lock depends on it, because a leader always asks a majority (Verify).

// A heartbeatLease is the time for which a follower presumes its leader alive.
type heartbeatLease struct {
	usual      time.Duration       // Raft's timeout without a lease
	setTimeout func(time.Duration) // sets Raft's timeout, and makes Raft check it at once

	mu    sync.Mutex
	from  *caller // the stream of the leader that is presumed alive, or nil
	last  NodeID  // the last leader that was presumed alive
	heard time.Time
	until time.Time
	timer *time.Timer // runs expire no later than until; nil before the first lease
}

// extend presumes the leader on a stream alive until its next heartbeat is overdue. next is the promised interval. If
// it is 0, the message was not a heartbeat, and the last promise still applies.
func (c *heartbeatLease) extend(from *caller, next time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.heard = time.Now()
	if next == 0 && c.from != nil && c.from.id == from.id {
		return
	}
	c.from, c.last = from, from.id
	c.until = c.heard.Add(next + c.usual)
	c.setTimeout(next + c.usual)
	if c.timer == nil {
		c.timer = time.AfterFunc(next+c.usual, c.expire)
		return
	}
	c.timer.Reset(next + c.usual)
}

// limit presumes the leader alive for at most d more, unless it sends another heartbeat. It returns the leader's
// stream, or nil if no leader is presumed alive.
func (c *heartbeatLease) limit(d time.Duration) *caller {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shorten(time.Now().Add(d))
	return c.from
}

// lost stops presuming the leader alive if from, a stream that has closed, is the leader's. It reports whether it is.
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

// expire stops presuming the leader alive once its promised heartbeat is overdue and the leader has also been silent
// for the usual timeout, so that Raft's immediate check finds the leader missing.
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
	c.setTimeout(c.usual)
}

// revoke stops presuming a leader alive at once, because this node is not following a leader.
func (c *heartbeatLease) revoke() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.from != nil {
		c.from = nil
		c.setTimeout(c.usual)
	}
}

// leader returns the last leader that this node has presumed alive.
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

// stop ends the lease and stops its timer.
func (c *heartbeatLease) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.from = nil
	if c.timer != nil {
		c.timer.Stop()
	}
}
