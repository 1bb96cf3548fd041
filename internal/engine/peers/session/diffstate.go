package session

// This file answers questions about the state of a comparison. exchange.go explains how trees are compared.

// NeedsComparison reports whether p's tree must be compared even if no root has changed. That is so before the first
// comparison of a session, after AskAgain, and when a move's note was handled after a comparison had skipped paths that
// were being moved.
func (p *Peer) NeedsComparison() bool {
	return p.diffed == diffKey{} || p.comparesDue && !p.postponed.IsZero()
}

// SkippedMoves reports whether the current or last comparison has left out a part of the tree that is being moved.
func (p *Peer) SkippedMoves() bool { return !p.postponed.IsZero() }

// HasAskedAll reports whether this node has requested all versions that p does not announce by itself: those from
// before the session, and those that this node has dropped since. It starts a comparison if one is needed.
func (s *Manager) HasAskedAll(p *Peer) bool {
	if p.NeedsComparison() {
		s.StartDiff(p)
	}
	return !p.Comparing()
}
