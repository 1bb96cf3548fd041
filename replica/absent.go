package replica

import (
	"maps"
	"slices"
	"time"

	"resonate/locking"
	"resonate/merkle"
	"resonate/syncproto"
)

// A node keeps the lock for its changes after use (a delegation), and returns it within milliseconds when another node
// asks. A node that disappears, like a laptop whose lid is closed, keeps the lock until its session ends. That may take
// half a minute. Changes do not wait that long, for a holder or for a leader of the lock table: they are published
// without a lock. What the absent node changes meanwhile is reconciled with them as after a partition.
//
// The leader and the holder are probed at the same time, and their silence is remembered until they speak again. So an
// absent node costs one wait of probeAfter plus silentTime, whatever its roles, and later changes none.

const (
	probeAfter   = 200 * time.Millisecond  // a request that takes longer has the leader and the holder probed
	probeAgain   = 500 * time.Millisecond  // between the probes of one request
	absentStep   = 100 * time.Millisecond  // between looks at whether they have answered
	silentTime   = 2500 * time.Millisecond // without an answer, a node counts as absent. An election is over by then
	awayPatience = 2 * time.Second         // the wait for an unconnected lock holder, which others may still reach
)

// A silence is for how long a peer has owed an answer, and sent nothing at all. A dead connection may go unnoticed for
// half a minute.
type silence struct {
	since  time.Time // zero: the peer has spoken since it was last asked
	shared bool      // the other peers were asked to probe it, too
}

// asked notes that the peer was sent something that it answers at once.
func (s *silence) asked(now time.Time) {
	if s.since.IsZero() {
		s.since = now
	}
}

// left returns after what time the peer counts as absent, if it stays silent.
func (s silence) left(now time.Time) time.Duration {
	if s.since.IsZero() {
		return silentTime
	}
	return silentTime - now.Sub(s.since)
}

// absent tells whether the peer has been silent for so long that nothing waits for it any more.
func (s silence) absent(now time.Time) bool { return s.left(now) <= 0 }

// watchSilence has the loop look again when p counts as absent. If p is late, the other peers are sent a barrier that
// they ask on to p. So all nodes find out at the same time, and not one after the other.
func (p *peer) watchSilence(r *Replica, now time.Time) {
	s := &p.silence
	r.loop.WakeIn(s.left(now))
	if s.since.IsZero() || s.shared || len(r.peers) > syncproto.MaxAsked {
		return
	}
	if early := probeAfter + 2*p.link.RTT() - now.Sub(s.since); early > 0 {
		r.loop.WakeIn(early)
		return
	}
	s.shared = true
	others := slices.DeleteFunc(slices.Collect(maps.Keys(r.peers)), func(id merkle.NodeID) bool { return id == p.id })
	r.lastBarrier++
	ask := &syncproto.Barrier{ID: r.lastBarrier, Asked: append(slices.Clone(others), r.self)}
	for _, id := range others {
		r.send(r.peers[id], ask)
	}
}

// leaderAbsent tells whether no leader of the lock table has answered for so long that changes do not wait for one.
func (w *lockWaiting) leaderAbsent() bool { return w.locks.Unheard() >= silentTime }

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
	if early := probeAfter - now.Sub(p.since); early > 0 {
		r.loop.WakeIn(early)
	} else if r.loop.WakeIn(absentStep); now.Sub(p.probed) >= probeAgain {
		p.probed = now
		r.locks.Refresh(p.id) // a user may have locked the path meanwhile
		for _, id := range []locking.NodeID{r.locks.Probe(), holder} {
			if peer := r.peers[merkle.NodeID(id)]; peer != nil && peer.silence.since.IsZero() {
				r.beginBarrier(barrier{hasty: true}, peer)
			}
		}
	}
	return holder != (locking.NodeID{}) && r.holderAbsent(holder, p.since, now)
}

// holderAbsent tells whether a node has gone away, for whose delegation a change has waited since some time.
func (r *Replica) holderAbsent(id locking.NodeID, since, now time.Time) bool {
	peer := r.peers[merkle.NodeID(id)]
	if peer != nil && peer.silence.since.IsZero() {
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
		return peer.silence.absent(now)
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
