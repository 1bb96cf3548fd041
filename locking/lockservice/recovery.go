package lockservice

import (
	"fmt"
	"slices"
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
)

// A node that was restored from a backup may have forgotten locks that it granted, so it grants nothing from its old
// table. If another node leads, it becomes that node's client. Otherwise it recovers the table in three steps:
//
//  1. Every member confirms that it does not vote, directly or through one other node, which vouches for it. No timeout
//     can replace this: a member may have been given the vote since the backup, and would keep granting locks behind
//     a partition.
//  2. While that stays true, the node waits for the longest lease. Then all sessions and short locks have expired.
//  3. It starts a new generation with the long-lived locks of the latest copy that it or a member has: see
//     tablebackup.go.
//
// quorum/restored.go says how a restore is detected.

// A recovery is the progress of a node that was restored from a backup towards granting locks again. Only manageTables
// uses it.
type recovery struct {
	waiting bool          // all members have confirmed that they do not vote
	since   time.Duration // when waiting was set
}

// advanceRecovery takes the next step towards a usable lock table, if this node was restored from a backup.
func (d *Service) advanceRecovery() {
	own, now := d.quorum.TableState(), d.now()
	d.mu.Lock()
	led := d.leader() != nil || d.holder.LeaseValid(now)
	d.mu.Unlock()
	if !own.Restored || own.Voter && !led || own.Offer != (quorum.LogID{}) {
		d.recovery = recovery{}
		return
	}
	var err error
	switch {
	case led:
		d.recovery, err = recovery{}, d.quorum.Rejoin()
	case len(d.awaited(own)) > 0:
		d.recovery = recovery{}
		return
	case !d.recovery.waiting:
		d.recovery = recovery{true, now}
		d.log.Info("the lock service has no voter: this node becomes one when the locks that it may have forgotten have expired")
		return
	default:
		err = d.recoverAfter(own, now-d.recovery.since)
	}
	if err != nil && d.ctx.Err() == nil {
		d.log.Warn("locks are unavailable: the lock table cannot be recovered", "cause", err)
	}
	if d.quorum.TableState() != own {
		d.statusChanged()
	}
}

// recoverAfter starts a new table with the long-lived locks of the latest copy of the old one. It does nothing until
// waited is so long that all other locks of the old table have expired.
func (d *Service) recoverAfter(own quorum.TableState, waited time.Duration) error {
	// No table has a shorter LongestLease than an empty one. Checking that first saves decoding the copy each time.
	table := locking.NewTable(nil)
	if waited < table.LongestLease() {
		return nil
	}
	c := d.quorum.Kept()
	d.mu.Lock()
	if r := d.copies.received; r.Table == own.Table && r.After(c) {
		c = r
	}
	d.mu.Unlock()
	if len(c.State) > 0 {
		if err := table.Restore(c.State); err != nil {
			return err
		}
	}
	if waited < table.LongestLease() {
		return nil
	}
	err := d.quorum.Recover(quorum.Copy{Table: own.Table, Generation: c.Generation, Index: c.Index, State: table.Extract()})
	if err == nil {
		d.log.Info("the lock table is recovered: this node grants locks again")
	}
	return err
}

// awaited returns the members that have not yet confirmed that this node, which was restored from a backup and is in
// state own, may start the table again as its only voter.
func (d *Service) awaited(own quorum.TableState) []locking.NodeID {
	var members []locking.NodeID
	if d.c.Members != nil {
		members = d.c.Members()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	confirmed := map[locking.NodeID]bool{d.c.Node: true}
	for _, l := range d.links {
		for _, id := range l.vouches {
			confirmed[id] = true
		}
	}
	for id, l := range d.links {
		if confirmed[id] = l.allowsRecovery(own); !slices.Contains(members, id) {
			members = append(members, id)
		}
	}
	return slices.DeleteFunc(members, func(id locking.NodeID) bool { return confirmed[id] || d.removed[id] })
}

// allowsRecovery reports whether the member's announced state lets a node that was restored from a backup recover the
// table. Above all, the member must neither vote nor know a leader: see quorum.Awaits.
func (l *link) allowsRecovery(restored quorum.TableState) bool {
	return l.announced.Node != "" && !quorum.Awaits(restored, l.announced.TableState)
}

// maxVouches bounds the node IDs in a frameVouch, by which a member tells a node that was restored from a backup which
// other members it need not wait for.
const maxVouches = 1024

// helpRestored sends each peer that was restored from a backup what it needs to recover the table: this node's copy of
// it, and the list of other peers that it need not wait for.
func (d *Service) helpRestored() {
	kept := d.quorum.Kept()
	kept.Offer = quorum.LogID{}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, to := range d.links {
		if !to.announced.Restored {
			continue
		}
		if to.announced.Table == kept.Table && to.announced.Offer == (quorum.LogID{}) && d.own.Offer == (quorum.LogID{}) {
			to.sendCopy(kept)
		}
		var ids []byte
		for id, l := range d.links {
			if l != to && l.allowsRecovery(to.announced.TableState) && len(ids) < maxVouches*len(id) {
				ids = append(ids, id[:]...)
			}
		}
		to.send(frameVouch, ids)
	}
}

// handleVouch records the nodes that, as a member reports, do not vote. If this node was restored from a backup, it
// need not hear from them itself before it recovers the table.
func (d *Service) handleVouch(by locking.NodeID, content []byte) error {
	if len(content)%len(by) != 0 || len(content) > maxVouches*len(by) {
		return fmt.Errorf("list of nodes of %d bytes: %w", len(content), locking.ErrFormat)
	}
	var ids []locking.NodeID
	for id := range slices.Chunk(content, len(by)) {
		ids = append(ids, locking.NodeID(id))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if l := d.links[by]; l != nil {
		l.vouches = ids
	}
	return nil
}
