package session

import "time"

// Announcements are held back while other nodes are expected to bring a peer the same changes: all announcements for an
// indirect peer (sites.go), and deferred ones for any peer (forward.go).

// mayHold reports whether the announcements that are queued for a peer may be held back.
func (p *Peer) mayHold() bool { return p.Indirect || p.deferred }

// heldBack reports whether the announcements for a peer wait, because other nodes should bring it the changes.
func (s *Manager) heldBack(p *Peer, now time.Time) bool {
	if !p.mayHold() || len(p.out) == 0 {
		return false
	}
	if p.heldSince.IsZero() {
		p.heldSince = now
	}
	wait := announceAfter + time.Duration(len(p.out))*time.Millisecond - now.Sub(p.heldSince)
	if !p.Indirect {
		wait = p.deferredFor(now)
	}
	if p.flushing = p.flushing || p.queuedPassed > 0 || p.inBatch || wait <= 0; !p.flushing {
		s.loop.WakeIn(wait)
	}
	return !p.flushing
}

// FlushHeld sends a peer the announcements that were held back.
func (s *Manager) FlushHeld(p *Peer) {
	if p.mayHold() && !p.flushing && len(p.out) > 0 {
		p.flushing = true
		s.loop.WakeIn(0)
	}
}

// dropHeld drops the held announcements for a peer that has all that this node has.
func (p *Peer) dropHeld() {
	if !p.mayHold() || p.flushing || p.inBatch || len(p.out) == 0 {
		return
	}
	p.out, p.deferred, p.heldSince, p.DrainedAt = nil, false, time.Time{}, time.Now()
	clear(p.queued)
	clear(p.withFiles)
}

// Owes reports whether announcements must still reach a peer before it is sent a root.
func (p *Peer) Owes() bool {
	return len(p.out) > 0 && (!p.mayHold() || p.flushing) || len(p.unacked) > 0
}

// leavesToOthers reports whether this node still leaves it to other nodes to bring what differs in a peer's tree.
func (s *Manager) leavesToOthers(p *Peer) bool {
	if !p.mayHold() || p.Root == s.tree.Root().State {
		return false
	}
	p.compareLater()
	return true
}
