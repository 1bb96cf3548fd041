package synccheck

import (
	"time"

	"resonate/internal/engine/peers/session"
)

// This file detects that the machine has slept, after which its sessions may be dead without showing it. synccheck.go
// describes the whole.

// sleepGap is the time between two calls of DetectSleep that counts as a sleep. An idle loop takes a turn every four
// seconds. A stalled process or a clock that is set forward looks the same, and costs one question to each peer.
const sleepGap = 6 * time.Second

// DetectSleep notices that the machine has slept, and then sends each peer a barrier to find out whether its session is
// still alive. Call it in each turn, and before Checking.
func (c *Caller) DetectSleep(now time.Time) {
	gap := max(now.Sub(c.awake), now.Round(0).Sub(c.awake.Round(0))) // the monotonic clock may stop during a sleep
	if !c.awake.IsZero() && gap > sleepGap {
		c.afterSleep.End()
		c.afterSleep, c.woke = c.ForAnswer(""), now
	}
	c.awake = now
	if c.afterSleep != nil && c.afterSleep.Missing() == nil {
		c.afterSleep.End()
		c.afterSleep = nil
	}
}

// Checking reports whether what is known of a peer may be out of date: it has not answered since this machine woke, or
// has long owed another answer.
func (c *Caller) Checking(p *session.Peer) bool {
	if !c.hasFolder(p) {
		return false
	}
	return p.Silence.Absent(time.Now()) || c.afterSleep != nil && c.afterSleep.MissingFrom(p) != nil
}

// Woke returns when the last sleep ended, or the zero time.
func (c *Caller) Woke() time.Time { return c.woke }
