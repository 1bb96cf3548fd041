package lockservice

import (
	"encoding/binary"
	"fmt"
	"time"

	"resonate/locking"
)

// This file releases the locks of a crashed node early. Normally a silent node keeps its claims until its session
// expires, because it may be alive behind a partition. The leader does not wait that long if it has evidence:
//
//   - The node ran on the leader's machine, and the kernel confirms that its process has exited. Its session ends.
//     The leader checks that when the node's link closes, and when it sends the node a recall.
//   - The node's machine has reset the connection and refuses a new one (Crashed). That is only a hint, so its
//     explicit locks stay.
//
// In both cases the leader first waits for locking.LoanLength, because a borrower may still rely on the node's loans.

const (
	exitWatchTime    = 2 * time.Second       // how long after a disconnect to watch for the process to exit
	crashMemory      = 5 * time.Second       // how long a crash is remembered; the others may have to elect a leader
	exitPollInterval = 20 * time.Millisecond // polling interval for the exit
)

// A disconnected is the record of a node whose link has closed, and whose process may have exited.
type disconnected struct {
	process string        // the identity of the node's process: see ownProcess
	since   time.Duration // when the link closed, or when it was found dead or crashed
	dead    bool          // the kernel has confirmed that the process has exited
	crashed bool          // its machine has reset the connection, and refuses a new one
}

// setProcess records a node's process identity.
func (d *Service) setProcess(id locking.NodeID, content []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.processes[id] = string(content)
	return nil
}

// Crashed reports that a member's machine closed the connection without a clean shutdown, and refuses a new one. The
// leader then ends the member's delegations, unless it reconnects first.
func (d *Service) Crashed(id locking.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.disconnected[id]; s != nil && !s.dead {
		s.crashed, s.since = true, d.now()
		d.wake()
	}
}

// expireDead ends the sessions of exited processes if this node is the leader. It returns the time until the next
// check. The caller holds the mutex.
func (d *Service) expireDead(now time.Duration) (next time.Duration) {
	next = maxIdle
	for id, s := range d.disconnected {
		if !s.dead && d.hasEnded(s.process) {
			s.dead, s.since = true, now
		}
		switch past := now - s.since; {
		case past < locking.LoanLength: // what it has lent may still be in use
			next = exitPollInterval
		case s.dead && d.server != nil:
			d.server.Died(now, id)
		case s.dead:
		case s.crashed && d.server != nil:
			d.server.Crashed(now, id)
			delete(d.disconnected, id)
		case past > crashMemory, past > exitWatchTime && !s.crashed: // a network failure, or another node leads
			delete(d.disconnected, id)
		default:
			next = exitPollInterval
		}
	}
	return next
}

// A closed link does not always reveal that a process died: the link may have broken earlier, or the close may not have
// arrived yet. So each node announces which process owns its session. When the leader recalls a delegation, it checks
// whether that process has exited, whatever the state of the link.

// An owner is the process that has opened a node's session.
type owner struct {
	epoch   uint64 // of the session
	process string // the identity of the process: see ownProcess

	ended    time.Duration     // when the process was found to have exited, or 0
	recalled locking.RequestID // the delegation that was being recalled then
}

// maxProcess bounds the name of a process, in bytes.
const maxProcess = 256

// announceSession tells each peer that does not know it yet which process owns this node's current lock session, so
// that a leader can end the session when that process exits. The caller holds the mutex.
func (d *Service) announceSession() {
	epoch := d.holder.Session().Epoch
	for _, l := range d.links {
		if l.epoch != epoch {
			l.epoch = epoch
			l.send(frameOwner, append(binary.BigEndian.AppendUint64(nil, epoch), ownProcess()...))
		}
	}
}

// handleOwner records which process owns a member's session.
func (d *Service) handleOwner(id locking.NodeID, content []byte) error {
	if len(content) < 8 || len(content) > 8+maxProcess {
		return fmt.Errorf("owner of a session in %d bytes: %w", len(content), locking.ErrFormat)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.owners[id] = &owner{epoch: binary.BigEndian.Uint64(content), process: string(content[8:])}
	return nil
}

// checkOwner checks, if l is a recall, whether the process that should answer it has exited. The caller holds the
// mutex.
func (d *Service) checkOwner(now time.Duration, l locking.Envelope) {
	recall, ok := l.Message.(*locking.Recall)
	if o := d.owners[l.To]; ok && o != nil && o.ended == 0 && d.hasEnded(o.process) {
		o.ended, o.recalled = now, recall.Request
		d.wake()
	}
}

// expireOwners ends the sessions whose processes checkOwner has found to have exited, and returns the time until the
// next call. It does not touch a later session of the same node. The caller holds the mutex.
func (d *Service) expireOwners(now time.Duration) (next time.Duration) {
	next = maxIdle
	for id, o := range d.owners {
		switch {
		case o.ended == 0:
		case now-o.ended < locking.LoanLength: // what it has lent may still be in use
			next = exitPollInterval
		default:
			if c, ok := d.table.Claim(o.recalled); ok && d.server != nil && c.Session.Epoch == o.epoch {
				d.server.Died(now, id)
			}
			o.ended = 0
		}
	}
	return next
}
