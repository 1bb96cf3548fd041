package desk

import (
	"time"

	"resonate/locking"
)

// Probe sends the leader a keep-alive, whose delay Unheard then reports. It returns the leader, or the zero ID if this
// node has no line to one.
func (d *Desk) Probe() (leader locking.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.holder.Probe()
	d.wake()
	if l := d.leader(); l != nil {
		leader = l.id
	}
	return leader
}

// Unheard returns how long the oldest keep-alive has been unanswered, or 0 if none is. Unlike the answer to a request,
// that answer does not wait for the leader's disk.
func (d *Desk) Unheard() time.Duration {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.holder.Unheard(now)
}
