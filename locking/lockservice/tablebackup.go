package lockservice

import (
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
	"resonate/pkg/timers"
)

// The leader sends an extract of its table (locking/extract.go) to the connected nodes whenever its long-lived locks
// change, and they store it. So they know those locks while no majority is reachable. A sole voter can also recover
// them if it is restored from a backup: see recovery.go.

const (
	// extractByteTime limits how often the leader sends its backup of the long-lived locks: after each, the next waits
	// this long for each of its bytes.
	extractByteTime = time.Microsecond
	// storePause is the minimum time between two writes of the backup of the long-lived locks to disk.
	storePause = 250 * time.Millisecond
)

// copies is the state of the extracts, the backups of the long-lived locks, that a node sends and receives. The lock
// service's mutex guards it.
type copies struct {
	sent         quorum.Copy   // the latest backup that this node has made as the leader
	outdated     bool          // the table has changed since sent was made
	locksChanged bool          // long-lived locks have changed; a change of sessions matters only to a sole voter
	next         time.Duration // when the next backup may be made

	received quorum.Copy   // the latest backup received from a leader
	arrived  chan struct{} // signals that received needs to be stored
}

// sendExtracts sends the extract, the leader's backup of the long-lived locks, to the nodes that lack it, and returns
// the time until the next call. The loop calls it before it sends the server's answers, so that the extract with a new
// lock normally arrives before the grant. The caller holds the mutex.
func (d *Service) sendExtracts(now time.Duration) (next time.Duration) {
	if d.server == nil {
		return maxIdle
	}
	c, sole := &d.copies, len(d.status.Voters) == 1
	for _, l := range d.links {
		if l.announced.Table != d.status.Table {
			continue
		}
		if c.locksChanged || c.outdated && sole || c.sent.Table != d.status.Table {
			if now < c.next {
				return c.next - now
			}
			c.sent = quorum.Copy{Table: d.status.Table, Generation: d.table.Generation(), Index: d.table.Index(), State: d.table.Extract()}
			c.outdated, c.locksChanged, c.next = false, false, now+time.Duration(len(c.sent.State))*extractByteTime
			if !sole { // store it here too: after a restart, this node cannot apply its log without a majority
				c.receive(c.sent)
			}
		}
		l.sendCopy(c.sent)
	}
	return maxIdle
}

// sendCopy sends the member a copy of the lock table, unless the same or a later one was sent. The caller holds the
// lock service's mutex.
func (l *link) sendCopy(c quorum.Copy) {
	if len(c.State) > 0 && c.After(l.copied) && l.send(frameCopy, c.Encode()) {
		c.State = nil
		l.copied = c
	}
}

// handleCopy handles a copy of the table from a member. It is either a backup of the long-lived locks, or the whole
// table from the only voter, which offers this node its vote.
func (d *Service) handleCopy(id locking.NodeID, content []byte) error {
	c, err := quorum.DecodeCopy(content)
	if err == nil {
		err = locking.NewTable(nil).Restore(c.State)
	}
	if err != nil {
		return err
	}
	if c.Offer != (quorum.LogID{}) {
		d.offered(id, c)
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.copies.receive(c)
	return nil
}

// receive schedules a backup of the long-lived locks to be written to disk, unless the same or a later one has been
// received.
func (c *copies) receive(extract quorum.Copy) {
	if extract.After(c.received) {
		c.received = extract
		trySend(c.arrived, struct{}{})
	}
}

// LastKnown returns the long-lived locks on paths, such as check-outs, as this node last heard of them. It asks no
// other node, so it is for the time when Claims fails. It omits those whose time is over.
func (d *Service) LastKnown() []locking.Claim {
	extract, all := d.quorum.Kept(), locking.Scope{Kind: locking.Tree}
	d.mu.Lock()
	own := quorum.Copy{Table: d.status.Table, Generation: d.table.Generation(), Index: d.table.Index()}
	if r := d.copies.received; r.Table == own.Table && r.After(extract) {
		extract = r
	}
	claims := d.table.Claims(all)
	d.mu.Unlock()
	if t := locking.NewTable(nil); extract.Table == own.Table && extract.After(own) && t.Restore(extract.State) == nil {
		claims = t.Claims(all)
	}
	var known []locking.Claim
	for _, c := range claims {
		if since, _ := locking.UnstampOwner(c.Owner); c.IsLongLived() && time.Since(since) < c.TTL {
			known = append(known, d.withHostName(c))
		}
	}
	return known
}

// storeExtracts writes the received backups of the long-lived locks to disk until the lock service stops. Of several in
// quick succession, it stores the last.
func (d *Service) storeExtracts() {
	for d.ctx.Err() == nil {
		select {
		case <-d.copies.arrived:
			d.storeExtract()
		case <-d.ctx.Done():
		}
		timers.Sleep(d.ctx, storePause)
	}
	d.storeExtract()
}

// storeExtract writes the latest backup of the long-lived locks to disk, unless that is done already.
func (d *Service) storeExtract() {
	d.mu.Lock()
	c := d.copies.received
	d.mu.Unlock()
	if len(c.State) == 0 {
		return
	}
	if err := d.quorum.Keep(c); err != nil {
		d.log.Warn("cannot store the copy of the long-lived locks", "cause", err)
	}
}
