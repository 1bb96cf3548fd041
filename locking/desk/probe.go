package desk

import (
	"time"

	"resonate/locking"
)

// Probe asks the leader for a sign of life, for Unheard to tell of. It returns the other node that leads; zero if this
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

// Unheard returns for how long this node has waited for a sign of life from a leader; 0 if it waits for none. Unlike
// the answer to a request, that sign does not wait for the leader's disk.
func (d *Desk) Unheard() time.Duration {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.holder.Unheard(now)
}
