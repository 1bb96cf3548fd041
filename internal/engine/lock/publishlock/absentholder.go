package publishlock

import (
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/session"
	"resonate/locking"
	"resonate/merkle"
)

// This file keeps an absent node from stalling everybody's changes. A node keeps its lock after use (a delegation), and
// returns it within milliseconds when another node asks. But a node that disappears, like a laptop whose lid is closed,
// keeps the lock until its session ends, which may take half a minute. Changes do not wait that long for a holder, nor
// for a leader: their lock is waived, and they are published without one. What the absent node changes meanwhile is
// reconciled as after a partition.
//
// The leader of the lock table and the holder are probed at the same time, and a node that does not answer counts as
// absent until it answers again. So an absent node costs one wait of barriers.ProbeAfter plus session.SilentTime,
// whatever its roles, and later changes do not wait at all.

// LeaderAbsent reports whether no leader of the lock table has answered for so long that changes do not wait for one.
// Any goroutine may call it.
func (pm *Manager) LeaderAbsent() bool { return pm.Locks.Unheard() >= session.SilentTime }

// Waives reports whether changes are published without requesting their locks, because the lock table's leader does not
// answer.
func (pm *Manager) Waives() bool { return pm.LeaderAbsent() && !pm.o.ReadOnly }

const (
	absentStep  = 100 * time.Millisecond // between checks of whether the leader and the holder have answered
	awayTimeout = 2 * time.Second        // the wait for an unconnected lock holder, which others may still reach
)

// awaitsAbsentNode reports whether the request p waits for a leader or a lock holder that does not answer, and probes
// both. It is always false behind a user's explicit lock, and with Options.ReadOnly.
func (pm *Manager) awaitsAbsentNode(p *lockRequest, now time.Time) bool {
	b := p.blocker
	if b != nil && b.Held && b.Explicit() {
		return false
	}
	if pm.LeaderAbsent() {
		return !pm.o.ReadOnly
	}
	var holder locking.NodeID
	if b != nil && b.Held && b.Session.Node != locking.NodeID(pm.o.Self) {
		holder = b.Session.Node
	}
	if early := barriers.ProbeAfter - now.Sub(p.since); early > 0 {
		pm.o.Loop.WakeIn(early)
	} else if pm.o.Loop.WakeIn(absentStep); now.Sub(p.probed) >= barriers.ProbeAgain {
		p.probed = now
		pm.Locks.Refresh(p.id) // a user may have locked the path meanwhile
		for _, id := range []locking.NodeID{pm.Locks.Probe(), holder} {
			if peer := pm.o.Sessions.Peers()[merkle.NodeID(id)]; peer != nil && !peer.Silence.Waiting() {
				pm.o.Barriers.Probe(peer)
			}
		}
	}
	if holder == (locking.NodeID{}) || b.Firm() && !pm.o.Sessions.HasMet(merkle.NodeID(holder)) {
		return false // a program keeps its lock when asked, so only the end of its lock session shows an absence
	}
	return !pm.o.ReadOnly && pm.holderAbsent(holder, p.since, now)
}

// holderAbsent reports whether the lock holder id counts as absent. since is when a change began to wait for it.
func (pm *Manager) holderAbsent(id locking.NodeID, since, now time.Time) bool {
	peer := pm.o.Sessions.Peers()[merkle.NodeID(id)]
	if peer != nil && !peer.Silence.Waiting() {
		delete(pm.away, id)
		return false
	}
	if pm.away[id].IsZero() {
		pm.away[id] = since
	}
	if peer != nil {
		return peer.Silence.Absent(now)
	}
	return now.Sub(pm.away[id]) >= awayTimeout
}

// waive lets the changes that wait for the request p be published without a lock. None of them is known to be under an
// explicit lock, or p would be waiting for that one.
func (pm *Manager) waive(p *lockRequest) {
	pm.o.Host.Waive(p.covers)
	pm.cancel(p)
}
