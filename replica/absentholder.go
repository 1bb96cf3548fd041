package replica

import (
	"slices"
	"time"

	"resonate/locking"
	"resonate/merkle"
)

// What a node has locked for its changes, and keeps after use (a delegation), it gives back within milliseconds when another asks. One that has gone away
// without a word, as a laptop does whose lid is closed, keeps it until its session is over, which may be half a minute. Changes do not wait for so long:
// they go out without a lock, and what that node changes meanwhile meets them as after a partition.

const (
	awayPatience = 2 * time.Second        // how long who is not connected here is waited for: it may be to others, and give back
	awayProbe    = 500 * time.Millisecond // after which who is connected is asked whether it is there
)

// An absentee is a node that holds what changes here wait for, and may have gone away.
type absentee struct {
	since time.Time
	probe *barrier // it is connected, and was asked to answer; nil: not yet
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

// waiveLock has the changes that wait for p go out without a lock. Nothing that somebody has locked by name is among them: that would be what p waits
// for. A move goes out in parts.
func (r *Replica) waiveLock(p *permit) {
	for path, c := range r.paths.changes() {
		if p.covers(path) {
			c.waived = true
		}
	}
	r.cancelPermit(p)
}

// isSilent tells whether a connected peer does not answer: until a connection is known to be dead, half a minute may pass, too.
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
