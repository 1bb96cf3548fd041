package desk

import (
	"encoding/binary"
	"fmt"
	"time"

	"resonate/locking"
)

// A closed line does not always reveal that a process died: the line may have broken earlier, or the close may not have
// arrived yet. So each node announces which process owns its session. When the leader recalls a delegation, it checks
// whether that process has exited, whatever the state of the line.

// An owner is the process that has opened a node's session.
type owner struct {
	epoch   uint64 // of the session
	process string // see ownProcess

	ended    time.Duration     // when the process was found to have exited, or 0
	recalled locking.RequestID // the delegation that was being recalled then
}

// maxProcess bounds the name of a process, in bytes.
const maxProcess = 256

// announceSession sends this node's session epoch to each peer that lacks it. The caller holds the mutex.
func (d *Desk) announceSession() {
	epoch := d.holder.Session().Epoch
	for _, l := range d.lines {
		if l.epoch != epoch {
			l.epoch = epoch
			l.send(frameOwner, append(binary.BigEndian.AppendUint64(nil, epoch), ownProcess()...))
		}
	}
}

// handleOwner records which process owns a member's session.
func (d *Desk) handleOwner(id locking.NodeID, content []byte) error {
	if len(content) < 8 || len(content) > 8+maxProcess {
		return fmt.Errorf("owner of a session in %d bytes: %w", len(content), locking.ErrFormat)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.owners[id] = &owner{epoch: binary.BigEndian.Uint64(content), process: string(content[8:])}
	return nil
}

// checkOwner checks whether the recipient of a recall has exited. The caller holds the mutex.
func (d *Desk) checkOwner(now time.Duration, l locking.Letter) {
	recall, ok := l.Message.(*locking.Recall)
	if o := d.owners[l.To]; ok && o != nil && o.ended == 0 && d.hasEnded(o.process) {
		o.ended, o.recalled = now, recall.Request
		d.wake()
	}
}

// expireOwners ends the sessions whose owners have exited, and returns the time until the next call. It does not touch
// a later session of the same node. The caller holds the mutex.
func (d *Desk) expireOwners(now time.Duration) (next time.Duration) {
	next = maxIdle
	for id, o := range d.owners {
		switch {
		case o.ended == 0:
		case now-o.ended < locking.LoanLength: // its loans may still be in use
			next = deathStep
		default:
			if c, ok := d.table.Claim(o.recalled); ok && d.keeper != nil && c.Session.Epoch == o.epoch {
				d.keeper.Died(now, id)
			}
			o.ended = 0
		}
	}
	return next
}
