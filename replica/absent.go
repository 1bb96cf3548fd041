package replica

import (
	"time"

	"resonate/locking"
	"resonate/merkle"
	"resonate/replica/internal/barriers"
)

// A node keeps the lock for its changes after use (a delegation), and returns it within milliseconds when another node
// asks. A node that disappears, like a laptop whose lid is closed, keeps the lock until its session ends. That may take
// half a minute. Changes do not wait that long, for a holder or for a leader of the lock table: they are published
// without a lock. What the absent node changes meanwhile is reconciled with them as after a partition.
//
// The leader and the holder are probed at the same time, and their silence is remembered until they speak again. So an
// absent node costs one wait of probeAfter plus silentTime, whatever its roles, and later changes none.

const (
	probeAgain   = 500 * time.Millisecond // between the probes of one request
	absentStep   = 100 * time.Millisecond // between looks at whether they have answered
	awayPatience = 2 * time.Second        // the wait for an unconnected lock holder, which others may still reach
)

// leaderAbsent tells whether no leader of the lock table has answered for so long that changes do not wait for one.
func (w *lockWaiting) leaderAbsent() bool { return w.locks.Unheard() >= barriers.SilentTime }

// awaitsAbsentNode tells whether p waits for a leader that has gone away, or for the delegation of such a node.
func (r *Replica) awaitsAbsentNode(p *permit, now time.Time) bool {
	b := p.block
	if b != nil && b.Held && !b.Delegation || r.o.Partition == ReadOnly {
		return false
	}
	if r.leaderAbsent() {
		return true
	}
	var holder locking.NodeID
	if b != nil && b.Held && b.Session.Node != locking.NodeID(r.self) {
		holder = b.Session.Node
	}
	if early := barriers.ProbeAfter - now.Sub(p.since); early > 0 {
		r.loop.WakeIn(early)
	} else if r.loop.WakeIn(absentStep); now.Sub(p.probed) >= probeAgain {
		p.probed = now
		r.locks.Refresh(p.id) // a user may have locked the path meanwhile
		for _, id := range []locking.NodeID{r.locks.Probe(), holder} {
			if peer := r.peers[merkle.NodeID(id)]; peer != nil && !peer.silence.Waiting() {
				r.barriers.Probe(lockPeer{r, peer})
			}
		}
	}
	return holder != (locking.NodeID{}) && r.holderAbsent(holder, p.since, now)
}

// holderAbsent tells whether a node has gone away, for whose delegation a change has waited since some time.
func (r *Replica) holderAbsent(id locking.NodeID, since, now time.Time) bool {
	peer := r.peers[merkle.NodeID(id)]
	if peer != nil && !peer.silence.Waiting() {
		delete(r.away, id)
		return false
	}
	if r.away == nil {
		r.away = make(map[locking.NodeID]time.Time)
	}
	if r.away[id].IsZero() {
		r.away[id] = since
	}
	if peer != nil {
		return peer.silence.Absent(now)
	}
	return now.Sub(r.away[id]) >= awayPatience
}

// waiveLock lets the changes that wait for p be published without a lock. None of them is known to be under an explicit
// lock, or p would be waiting for that one. A move is published in parts.
func (r *Replica) waiveLock(p *permit) {
	for path, c := range r.paths.changes() {
		if p.covers(path) {
			c.waived = true
		}
	}
	r.cancelPermit(p)
}
