package session

import (
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// rootDelay is how long nothing must have changed before a node sends its root. knowledgeDelay applies instead if only
// what it has seen is new. A peer whose root differs has answerDelay to send a new one before it is asked for the
// difference: most often it is about to reach the same root.
const (
	rootDelay      = 15 * time.Millisecond
	knowledgeDelay = 500 * time.Millisecond
	answerDelay    = 500 * time.Millisecond
)

// A rootKey sums up a Root message, to detect whether the next one would be news.
type rootKey struct{ state, knowledge merkle.Hash }

// setRoot stores the peer's root, and the vector of what that tree has seen. The two belong together: what other nodes
// know of the peer may be newer than its root.
func (p *Peer) setRoot(root merkle.Hash, known []syncproto.Known) {
	p.Root, p.Seen, p.Known = root, nil, known
	for _, k := range known {
		if k.Node == p.ID {
			p.Seen = k.Seen
		}
	}
}

// sendRoot sends a peer the root if that is news, once the peer has acknowledged all announcements.
func (s *Manager) sendRoot(p *Peer, now time.Time, knowledge func() merkle.Hash) {
	if s.work.Unsettled() || p.Owes() || p.diff != nil {
		return
	}
	rests := now.Sub(s.LastChange)
	// more may come, and a root costs the hashes of all directories on the way
	if wait := s.rootRest() - rests; wait > 0 {
		s.loop.WakeIn(wait)
		return
	}
	s.changes = 0
	key := rootKey{s.tree.Root().State, merkle.Hash{1}} // an empty folder is reported, too
	if !p.Indirect {                                    // what members have seen travels the same route as changes
		key.knowledge = knowledge()
	}
	switch {
	case key == p.sentRoot:
		s.compareLate(p, now)
		return
	case key.state == p.sentRoot.state && rests < knowledgeDelay:
		s.loop.WakeIn(knowledgeDelay - rests)
		return
	}
	p.sentRoot, p.sentRootAt = key, now
	root := s.rootMessage()
	if p.Indirect {
		root.Members = root.Members[:1] // this node
	}
	s.Send(p, root)
	s.compareLate(p, now)
}

// rootRest returns how long nothing must have changed before the root is sent. After many changes that is longer than a
// mount gathers files, unless there is a waiter.
func (s *Manager) rootRest() time.Duration {
	return max(rootDelay, s.work.BurstPause(s.changes))
}

// rootMessage returns a Root message with the tree's root, and what each member has seen.
func (s *Manager) rootMessage() *syncproto.Root {
	s.catalog.WriteAheadSeen(s.Knowledge())
	root := s.tree.Root()
	m := &syncproto.Root{State: root.State, Content: root.Content, Members: s.known(), Horizon: s.catalog.Horizon()}
	m.Time = time.Now().UnixMicro()
	m.Fit()
	return m
}

// compareLate is CompareRoots after this node has sent its root. It gives the peer time to answer.
func (s *Manager) compareLate(p *Peer, now time.Time) {
	switch wait := s.answerIn(p, now); {
	case p.sentRootAt.IsZero():
	case wait > 0 && s.tree.Root().State != p.Root:
		s.loop.WakeIn(wait)
	default:
		p.sentRootAt = time.Time{}
		s.CompareRoots(p)
	}
}

// CompareRoots runs when either root becomes known. Equal roots mean that both nodes have seen the same. Different
// roots start a comparison.
func (s *Manager) CompareRoots(p *Peer) {
	root := s.tree.Root().State
	if s.o.SendOnly && p.Seen.Covers(s.catalog.Seen()) {
		p.WasEqual, p.Compared = true, true // in all that counts
	}
	if root != p.Root {
		// A peer that cannot apply announcements may still have versions from before the session.
		if !p.Compared || !s.work.Changing() && !p.Owes() {
			s.StartDiff(p)
		}
		return
	}
	p.WasEqual, p.Compared = true, true
	p.untaken = untaken{}
	clear(p.theirs)
	p.dropHeld()
	s.work.RootsEqual()
	s.noteCaughtUp(p)
}

// HasSentRoot reports whether the peer was sent the current root and knowledge, and no comparison is pending.
func (s *Manager) HasSentRoot(p *Peer) bool {
	return p.sentRootAt.IsZero() && p.sentRoot == rootKey{s.tree.Root().State, s.Knowledge()}
}
