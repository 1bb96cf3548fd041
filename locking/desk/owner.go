package desk

import (
	"encoding/binary"
	"fmt"
	"time"

	"resonate/locking"
)

// The end of a line does not always show a death: the line may have been cut before, or its end may not have arrived
// yet. So each node tells its peers which process owns its session. When the leader asks a delegation back, it looks
// whether that process has ended, whatever the state of the line.

// An owner is the process that has opened a node's session.
type owner struct {
	epoch   uint64 // of the session
	process string // see ownProcess

	ended    time.Duration     // when the process was found to have ended; 0: it was not
	recalled locking.RequestID // the delegation that was asked back then
}

// maxProcess bounds the name of a process, in bytes.
const maxProcess = 256

// announceSession tells each peer of this node's session, unless it knows. The caller holds the mutex.
func (d *Desk) announceSession() {
	epoch := d.holder.Session().Epoch
	for _, l := range d.lines {
		if l.epoch != epoch {
			l.epoch = epoch
			l.send(frameOwner, append(binary.BigEndian.AppendUint64(nil, epoch), ownProcess()...))
		}
	}
}

// ownerCame takes in which process owns a member's session.
func (d *Desk) ownerCame(id locking.NodeID, content []byte) error {
	if len(content) < 8 || len(content) > 8+maxProcess {
		return fmt.Errorf("owner of a session in %d bytes: %w", len(content), locking.ErrFormat)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.owners[id] = &owner{epoch: binary.BigEndian.Uint64(content), process: string(content[8:])}
	return nil
}

// checkOwner looks whether the addressee of a recall has ended. The caller holds the mutex.
func (d *Desk) checkOwner(now time.Duration, l locking.Letter) {
	recall, ok := l.Message.(*locking.Recall)
	if o := d.owners[l.To]; ok && o != nil && o.ended == 0 && d.hasEnded(o.process) {
		o.ended, o.recalled = now, recall.Request
		d.wake()
	}
}

// buryOwners ends the sessions whose owners have ended, and returns after how long it is to be called again. A later
// session of the same node is left alone. The caller holds the mutex.
func (d *Desk) buryOwners(now time.Duration) (next time.Duration) {
	next = mostIdle
	for id, o := range d.owners {
		switch {
		case o.ended == 0:
		case now-o.ended < locking.LoanLength: // what it has lent may be in use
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
