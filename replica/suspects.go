package replica

import (
	"slices"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/members"
	"resonate/merkle"
	"resonate/reconcile"
)

// What the first scan after an unclean boot finds may be a user's work, or what the crash has left of a peer's. It is
// held as suspect. Where it differs from an agreed content, that goes in again. A new file, or other metadata, waits
// until the peers have told what they know of the path.

// suspectWait is how long a suspect change waits for members that are not connected. Nodes that are up have dialled
// again by then.
const suspectWait = 5 * time.Second

// suspect tells whether it has held a change as suspect. A node that never had a peer publishes what it finds.
func (r *Replica) suspect(c *change) bool {
	mine := r.tree.Get(c.path)
	same := mine.Live() && c.attrs != nil && c.doesAs(&change{attrs: &mine.Attributes})
	known := r.recordAt(c.path) != nil && r.recordAt(c.path).suspect // what a check found damaged stays so
	alone := len(r.members) == 0 && !r.folder.Marker.Folder.Shared && !known
	switch {
	case r.writtenSince(c):
		r.record(c.path).suspect = false
		r.touch(c.path)
		return false
	case alone, mine == nil && c.attrs == nil, (same || !mine.Live()) && r.o.Mode == Receive:
		return false
	case same && (r.o.Mode == Send || !r.altersAgreed(*c)):
		return false
	}
	r.keepBack(c, heldSuspect, time.Now()).over = mine
	r.tellHeld(c.path)
	if same { // the content can be trusted
		return true
	}
	r.record(c.path).suspect = true
	r.markFound(c.path)
	if mine.Live() {
		r.reinstate(c.path)
	}
	return true
}

// markFound saves when the suspect content of a path was known to this node, for writtenSince.
func (r *Replica) markFound(path string) {
	r.record(path).checked = time.Now().UnixNano()
	r.touch(path)
}

// writtenSince tells whether a user has written to a suspect path after an earlier run had found it, with no crash of
// the machine in between. A failing disk changes no mtime.
func (r *Replica) writtenSince(c *change) bool {
	rec := r.recordAt(c.path)
	return !r.unclean && rec != nil && c.attrs != nil && c.attrs.Kind != merkle.Dir && c.disk.MTime != rec.mtime &&
		min(c.disk.MTime, c.disk.CTime) > rec.checked && !r.at(c.path).is(onHold)
}

// clearSuspect handles an event of a write. If the file is exactly as the scan has found it, the scan was quicker than
// the event, and has taken a user's write for what a crash has left.
func (r *Replica) clearSuspect(path string, info beneath.Info) {
	h := r.at(path).held
	if h == nil || h.kind != heldSuspect || !h.scan || h.attrs == nil {
		return
	}
	if h.ctime == info.CTime && folder.SameDisk(h.disk, info) {
		r.leaveToUser(path)
	}
}

// leaveToUser ends the hold on a path that a user has written to. The agreed version does not go in again.
func (r *Replica) leaveToUser(path string) {
	r.paths.setHeld(path, nil)
	r.withdraw(path)
	r.record(path).suspect = false
	r.touch(path)
}

// altersAgreed tells whether a change would become a new version.
func (r *Replica) altersAgreed(c change) bool {
	r.completeChange(&c)
	return reconcile.Publish(r.tree.Get(c.path), c.attrs, reconcile.Author{}) != nil
}

// judgeSuspects ends the wait of suspect changes. A peer has the same tree as this node. If the peers have told nothing
// new of a path, the change is a user's, and is published. Else the agreed version goes in again.
func (r *Replica) judgeSuspects(now time.Time) {
	if r.paths.count(onHold) == 0 {
		return
	}
	complete := !slices.ContainsFunc(r.cluster.List(), func(m members.Member) bool {
		id := merkle.NodeID(m.ID)
		return id != r.self && !m.Witness && !m.Forgotten && !r.hasAllOf(id)
	})
	for path, h := range r.paths.holds() {
		mine, until := r.tree.Get(path), h.since.Add(suspectWait)
		switch {
		case h.kind != heldSuspect || h.reinstated:
		case !complete && now.Before(until):
			r.suspectsDue = until
		case mine == nil, mine.Live() && merkle.SameEntry(mine, h.over):
			h.old = true // no event tells if it has gone with its directory since
			r.paths.setHeld(path, nil)
			r.paths.setChange(path, h.change)
			r.wakeIn(0)
		case mine.Live():
			r.reinstate(path)
			r.wakeIn(0)
		}
	}
}

// tendSuspects judges the suspect changes when they have waited long enough. If no peer has the same tree then, the
// next one that has does it.
func (r *Replica) tendSuspects(now time.Time) {
	if !r.suspectsDue.IsZero() && !now.Before(r.suspectsDue) {
		if r.suspectsDue = (time.Time{}); anyKey(r.peers, r.hasAllOf) {
			r.judgeSuspects(now)
		}
	}
	if !r.suspectsDue.IsZero() {
		r.wakeIn(r.suspectsDue.Sub(now))
	}
}

// hasAllOf tells whether a node is connected, and this one has all that it has told.
func (r *Replica) hasAllOf(id merkle.NodeID) bool {
	p := r.peers[id]
	return p != nil && r.compares(p) && (p.root == r.tree.Root().State || p.deaf && p.caught == p.root)
}
