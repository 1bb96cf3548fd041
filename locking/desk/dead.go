package desk

import (
	"time"

	"resonate/locking"
)

// A silent node keeps its claims until its session expires, because it may be alive behind a partition. For a process
// on the same machine, the kernel can confirm that it exited, and the leader then ends its session early. For a remote
// process, the network may give a hint: see Crashed.

const (
	deathTime = 2 * time.Second       // how long after a disconnect to watch for the process to exit
	crashTime = 5 * time.Second       // how long a crash is remembered; the others may have to elect a leader
	deathStep = 20 * time.Millisecond // polling interval for the exit
)

// A silent is a node whose line has closed.
type silent struct {
	process string        // its ownProcess string
	since   time.Duration // when the line closed, or when it was found dead or crashed
	dead    bool          // according to the kernel
	crashed bool          // according to the network
}

// processFrame returns the first frame of a stream, which identifies this node's process.
func processFrame() []byte { return frameOf(frameProcess, []byte(ownProcess())) }

// markAlive records that a node has opened a stream, and forgets its previous process. The caller holds the mutex.
func (d *Desk) markAlive(id locking.NodeID) {
	delete(d.silent, id)
	delete(d.processes, id)
}

// setProcess records a node's process identity.
func (d *Desk) setProcess(id locking.NodeID, content []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.processes[id] = string(content)
}

// markSilent records that the line to a node has closed. The caller holds the mutex.
func (d *Desk) markSilent(id locking.NodeID) {
	d.silent[id] = &silent{process: d.processes[id], since: d.now()}
}

// Crashed reports that a member's machine closed the connection without a clean shutdown, and refuses a new one. The
// leader then ends the member's delegations, unless it reconnects first.
func (d *Desk) Crashed(id locking.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.silent[id]; s != nil && !s.dead {
		s.crashed, s.since = true, d.now()
		d.wake()
	}
}

// expireDead ends the sessions of exited processes if this node is the leader. It returns the time until the next
// check. The caller holds the mutex.
func (d *Desk) expireDead(now time.Duration) (next time.Duration) {
	next = maxIdle
	for id, s := range d.silent {
		if !s.dead && d.hasEnded(s.process) {
			s.dead, s.since = true, now
		}
		switch past := now - s.since; {
		case past < locking.LoanLength: // its loans may still be in use
			next = deathStep
		case s.dead && d.keeper != nil:
			d.keeper.Died(now, id)
		case s.dead:
		case s.crashed && d.keeper != nil:
			d.keeper.Crashed(now, id)
			delete(d.silent, id)
		case past > crashTime, past > deathTime && !s.crashed: // a network failure, or another node leads
			delete(d.silent, id)
		default:
			next = deathStep
		}
	}
	return next
}
