package session

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/pkg/appfiles"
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
type rootKey struct {
	state, knowledge merkle.Hash
	hub              merkle.NodeID
	agreement        merkle.Hash
}

// rootParts computes, at most once in a turn, the parts of a Root that are the same for all peers. They grow with the
// number of members.
type rootParts struct {
	knowledge func() merkle.Hash
	agreement func() agreement
}

// rootKeyFor sums up the Root that a peer would be sent now.
func (s *Manager) rootKeyFor(p *Peer, parts rootParts) (key rootKey, a agreement) {
	key = rootKey{state: s.tree.Root().State, knowledge: merkle.Hash{1}, hub: s.hub} // an empty folder is reported, too
	if !p.Indirect {                                                                 // what members have seen travels the same route as changes
		key.knowledge = parts.knowledge()
	}
	if p.hub == s.self && p.Root == key.state {
		a = parts.agreement()
		key.agreement = a.hash
	}
	return key, a
}

// setRoot stores the peer's root, and the vector of what that tree has seen. The two belong together: what other nodes
// know of the peer may be newer than its root.
func (p *Peer) setRoot(root merkle.Hash, known []syncproto.Known) {
	p.diffObsolete = p.diffObsolete && root == p.Root
	p.Root, p.Seen, p.Known = root, nil, known
	for _, k := range known {
		if k.Node == p.ID {
			p.Seen = k.Seen
		}
	}
}

// Reported returns what the peer knows a node to have seen.
func (p *Peer) Reported(node merkle.NodeID) merkle.Vector {
	for _, k := range p.Known {
		if k.Node == node {
			return k.Seen
		}
	}
	return nil
}

// sendRootIfDue sends a peer the root if that is news, once the peer has acknowledged all announcements.
func (s *Manager) sendRootIfDue(p *Peer, now time.Time, parts rootParts) {
	if s.work.Unsettled() || p.diff != nil {
		return
	}
	if p.HasUnsent() {
		if p.lacksOnlyJournals() {
			s.sendKnowledge(p, now, parts)
		}
		return
	}
	quiet := now.Sub(s.LastChange)
	// more may come, and a root costs the hashes of all directories on the way
	if wait := max(rootDelay, s.work.BurstPause(s.changes)) - quiet; wait > 0 {
		s.loop.WakeIn(wait)
		return
	}
	s.changes = 0
	ask := s.viaHub(p)
	if ask && !s.unconfirmed(p, now) {
		p.sentRootAt = time.Time{}
		return
	}
	key, reports := s.rootKeyFor(p, parts)
	allEqual := reports.complete && key.agreement != p.sentRoot.agreement
	switch {
	case ask:
		p.directRoot = merkle.Hash{}
	case key == p.sentRoot || s.hubKnows(p, key):
		p.sentRoot, p.dueSince, p.passOn = key, time.Time{}, false
		s.compareLate(p, now)
		return
	case p.hub == s.self:
		if !allEqual && s.delayRoot(p, gatherTime, now) {
			return
		}
	case key.state == p.sentRoot.state && quiet < knowledgeDelay:
		s.loop.WakeIn(knowledgeDelay - quiet)
		return
	case key.state == p.sentRoot.state && key.hub == p.sentRoot.hub && s.gathersKnowledge(p, now):
		return
	}
	p.sentRoot, p.sentRootAt, p.dueSince, p.passOn = key, now, time.Time{}, false
	root := s.rootFor(p, reports.roots)
	root.Ask = ask
	if p.Indirect {
		// The peer's own row shows it whether it was restored from a backup.
		root.Members = slices.DeleteFunc(root.Members, func(k syncproto.Known) bool { return k.Node != s.self && k.Node != p.ID })
	}
	s.Send(p, root)
	s.compareLate(p, now)
}

// gathersKnowledge reports whether news of what the members have seen waits for more. In a long chain, each node's news
// would otherwise travel the whole length by itself. So the nodes wait for different times, and the first one's Root
// collects the news of all others on its way.
func (s *Manager) gathersKnowledge(p *Peer, now time.Time) bool {
	if len(s.members) <= smallMesh || len(s.peers) == 1 || p.passOn || p.ID == s.hub {
		return false
	}
	return s.delayRoot(p, gatherTime/2+gatherTime*time.Duration(s.self[0])/256, now)
}

// lacksOnlyJournals reports whether a peer has got all announcements, and acknowledged all but those of journals.
func (p *Peer) lacksOnlyJournals() bool {
	for _, u := range p.unacked {
		if _, role := appfiles.Of(u.path, appfiles.ByName); role != appfiles.Journal {
			return false
		}
	}
	return len(p.out) == 0 && !p.Indirect && !p.Guest && !p.IsStore
}

// sendKnowledge sends a root early if the members have seen more. A peer that has changed or moved a database takes a
// third machine's journal only when it knows that this machine has seen that change.
func (s *Manager) sendKnowledge(p *Peer, now time.Time, parts rootParts) {
	switch wait := knowledgeDelay - now.Sub(s.LastChange); {
	case parts.knowledge() == p.sentRoot.knowledge:
	case wait > 0:
		s.loop.WakeIn(wait)
	default:
		p.sentRoot = rootKey{knowledge: parts.knowledge()}
		s.SendRoot(p)
	}
}

// SendRoot sends a peer the root at once, even if it is about to change.
func (s *Manager) SendRoot(p *Peer) { s.Send(p, s.rootFor(p, nil)) }

// rootFor is rootMessage for a peer, which may be a guest.
func (s *Manager) rootFor(p *Peer, equal []syncproto.RootID) *syncproto.Root {
	m := s.rootMessage(equal)
	if p.Guest {
		m = &syncproto.Root{State: p.shown.Root().State, Content: m.Content, Time: m.Time}
		m.Members, m.Horizon = s.guests.known()
	}
	return m
}

// rootMessage returns a Root message with the tree's root, and what each member has seen.
func (s *Manager) rootMessage(equal []syncproto.RootID) *syncproto.Root {
	s.catalog.WriteAheadSeen(s.Knowledge())
	root := s.tree.Root()
	m := &syncproto.Root{State: root.State, Content: root.Content, Members: s.known(), Horizon: s.catalog.Horizon()}
	m.Time, m.Agree = time.Now().UnixMicro(), equal
	s.describeHub(m)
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
	if p.Guest { // it compares, and asks
		if p.HasTree(s.tree) {
			p.noteEqual()
		}
		return
	}
	if s.o.SendOnly && p.Seen.Covers(s.catalog.Seen()) {
		p.WasEqual, p.Compared = true, true // in all that counts
	}
	if root != p.Root {
		// A peer that cannot apply announcements may still have versions from before the session.
		if !p.Compared || !s.work.Changing() && !p.HasUnsent() {
			s.StartDiff(p)
		} else {
			p.compareLater() // neither root need change again
		}
		return
	}
	p.noteEqual()
	s.lastEqual[p.ID] = root
	if !p.HasUnsent() { // it has not applied them
		p.AnnounceWaiting(s.o.Waiting.Paths())
	}
	s.work.RootsEqual()
	s.noteCaughtUp(p)
	if s.Compares(p) { // the peer reports that only a moment later
		p.Had = s.catalog.Seen().Of(s.self)
		s.catalog.NoteKnown(s.catalog.Seen())
	}
}

// compareLater has compareLate compare the roots, as if this node had just sent its own.
func (p *Peer) compareLater() {
	if p.sentRootAt.IsZero() {
		p.sentRootAt = time.Now()
	}
}

// noteEqual notes that the peer has the same tree as this node.
func (p *Peer) noteEqual() {
	p.WasEqual, p.InOrder, p.Compared, p.diffObsolete = true, true, true, true
	p.untaken, p.confirming, p.deferredAsks = untaken{}, nil, nil
	clear(p.theirs)
	p.dropHeld()
}
