package replica

import (
	"slices"
	"time"

	"resonate/locking"
	"resonate/merkle"
)

// A node keeps the lock for its changes after use (a delegation), and returns it within milliseconds when another node
// asks. A node that disappears, like a laptop whose lid is closed, keeps the lock until its session ends. That may take
// half a minute. Changes do not wait that long: they are published without a lock. What the absent node changes
// meanwhile is reconciled with them as after a partition.

const (
	awayPatience = 2 * time.Second        // the wait for an unconnected lock holder, which others may still reach
	awayProbe    = 500 * time.Millisecond // after this, a connected lock holder is probed
)

// An absentee is a lock holder that local changes wait for, and that may have gone away.
type absentee struct {
	since time.Time
	probe *barrier // sent to it while it is connected; nil: none yet
}

// awaitsAbsentHolder tells whether p waits for a delegation of a node that has gone away.
func (r *Replica) awaitsAbsentHolder(p *permit, now time.Time) bool {
	b := p.block
	if b == nil || !b.Held || !b.Delegation || b.Session.Node == locking.NodeID(r.self) || r.o.Partition == ReadOnly {
		return false
	}
	a := r.away[b.Session.Node]
	if a == nil {
		if r.away == nil {
			r.away = make(map[locking.NodeID]*absentee)
		}
		a = &absentee{since: now}
		r.away[b.Session.Node] = a
	}
	if holder := r.peers[merkle.NodeID(b.Session.Node)]; holder != nil {
		return r.isSilent(a, holder, now)
	}
	wait := awayPatience - now.Sub(a.since)
	if wait > 0 {
		r.wakeIn(wait)
	}
	return wait <= 0
}

// waiveLock lets the changes that wait for p be published without a lock. None of them is under an explicit lock, or p
// would be waiting for that one. A move is published in parts.
func (r *Replica) waiveLock(p *permit) {
	for path, c := range r.paths.changes() {
		if p.covers(path) {
			c.waived = true
		}
	}
	r.cancelPermit(p)
}

// isSilent tells whether a connected peer fails to answer a probe. A dead connection may go unnoticed for half a
// minute.
func (r *Replica) isSilent(a *absentee, p *peer, now time.Time) bool {
	switch {
	case a.probe != nil && slices.Contains(a.probe.answered, p.id):
		a.since, a.probe = now, nil
		fallthrough
	case a.probe == nil:
		if wait := awayProbe - now.Sub(a.since); wait > 0 {
			r.wakeIn(wait)
		} else {
			a.probe = r.beginBarrier(barrier{}, p)
		}
		return false
	case now.Before(a.probe.until):
		r.wakeIn(a.probe.until.Sub(now))
		return false
	}
	a.probe = r.beginBarrier(barrier{}, p) // by the next time it may be back
	return true
}
