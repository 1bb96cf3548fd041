package desk

import (
	"time"

	"resonate/locking"
)

// A node of which nothing is heard any more keeps what it has until its session is over, because it may be alive beyond
// a cut line. Of a process on this very machine the kernel knows more: when the line to it has ended, and the process
// has, too, the leader ends its session. Of a process elsewhere the network may tell: see Crashed.

const (
	deathTime = 2 * time.Second       // how long after its line a process is seen to end
	crashTime = 5 * time.Second       // how long a crash is remembered: the others may have to elect a leader
	deathStep = 20 * time.Millisecond // how often it is looked whether it has
)

// A silent node is one to which the line has ended.
type silent struct {
	process string        // as it has told: ownProcess
	since   time.Duration // the line's end; then when it was found dead or crashed
	dead    bool          // the kernel says so
	crashed bool          // the network says so
}

// tellProcess is the frame that a stream begins with: which process this node is.
func tellProcess() []byte { return frameOf(frameProcess, []byte(ownProcess())) }

// comes notes that a node opens a stream: whatever process it was before, it is there. The caller holds the mutex.
func (d *Desk) comes(id locking.NodeID) {
	delete(d.silent, id)
	delete(d.processes, id)
}

// isProcess notes which process a node is.
func (d *Desk) isProcess(id locking.NodeID, content []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.processes[id] = string(content)
}

// fallsSilent notes that the line to a node has ended. The caller holds the mutex.
func (d *Desk) fallsSilent(id locking.NodeID) {
	d.silent[id] = &silent{process: d.processes[id], since: d.now()}
}

// Crashed tells that a member's machine has closed the session without a farewell, and refuses another. Unless the
// member is back by then, the leader ends its delegations.
func (d *Desk) Crashed(id locking.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.silent[id]; s != nil && !s.dead {
		s.crashed, s.since = true, d.now()
		d.wake()
	}
}

// bury ends the sessions of processes that have ended, where this node leads, and returns after how long it is to be
// looked again. The caller holds the mutex.
func (d *Desk) bury(now time.Duration) (next time.Duration) {
	next = mostIdle
	for id, s := range d.silent {
		if !s.dead && d.hasEnded(s.process) {
			s.dead, s.since = true, now
		}
		switch past := now - s.since; {
		case past < locking.LoanLength: // what it has lent may be in use
			next = deathStep
		case s.dead && d.keeper != nil:
			d.keeper.Died(now, id)
		case s.dead:
		case s.crashed && d.keeper != nil:
			d.keeper.Crashed(now, id)
			delete(d.silent, id)
		case past > crashTime, past > deathTime && !s.crashed: // the line was cut, or another node leads
			delete(d.silent, id)
		default:
			next = deathStep
		}
	}
	return next
}
