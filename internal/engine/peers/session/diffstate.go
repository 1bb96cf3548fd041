package session

// NeedsComparison reports whether no comparison with p's tree has begun in this session, or since AskAgain, or
// since a move for which a part was postponed.
func (p *Peer) NeedsComparison() bool {
	return p.diffed == diffKey{} || p.comparesDue && !p.postponed.IsZero()
}

// SkippedMoves reports whether the current or last comparison has left out a part of the tree that is being moved.
func (p *Peer) SkippedMoves() bool { return !p.postponed.IsZero() }

// HasAskedAll reports whether p was asked for all that it does not announce by itself: what it had before the session,
// and what this node has dropped since. If not, it starts the comparison that finds those.
func (s *Manager) HasAskedAll(p *Peer) bool {
	if p.NeedsComparison() {
		s.StartDiff(p)
	}
	return !p.Comparing()
}
