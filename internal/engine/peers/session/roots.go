package session

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
)

// This file decides when a node sends the root hash of its tree, and what follows from a peer's root.
//
// A node sends a Root when its tree is quiet, the peer has acknowledged everything, and the message would tell the peer
// something new. Equal roots prove that the two nodes are in sync, and let the horizon advance (horizon.go). Different
// roots start a comparison (exchange.go), but usually only once this node has no changes under way, which might explain
// the difference. In a large cluster, most roots travel through a hub (hub.go).

// rootDelay is how long the tree must be quiet before a node sends its root. knowledgeDelay applies instead if the root
// is the same, and only the members' vectors are new. A peer whose root differs has answerDelay to send a new one
// before the trees are compared, because it is usually about to reach the same root.
const (
	rootDelay      = 15 * time.Millisecond
	knowledgeDelay = 500 * time.Millisecond
	answerDelay    = 500 * time.Millisecond
)

// A rootKey summarizes a Root message, to detect whether the next one would differ.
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

// rootKeyFor returns a summary of the Root message that p would be sent now, to detect whether it differs from the last
// one. If p has chosen this node to collect the roots of a large cluster (hub.go), and their two roots are equal, it
// also returns the list of the peers that have reported the same root.
func (s *Manager) rootKeyFor(p *Peer, parts rootParts) (key rootKey, a agreement) {
	// The placeholder for knowledge keeps the key from being zero, so that the root of an empty folder is sent too.
	key = rootKey{state: s.tree.Root().State, knowledge: merkle.Hash{1}, hub: s.hub}
	if !p.Indirect { // otherwise the gateways of the sites bring it the members' vectors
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

// sendRootIfDue sends p a Root if the tree is quiet, p has acknowledged all announcements, and the message differs from
// the last one. If a delay applies, it schedules a wake-up of the loop.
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
	// More changes may follow, and each new root needs the hashes of all directories above the changed paths.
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
		// An indirect peer gets only two vectors. Its own lets it detect that it was restored from a backup.
		root.Members = slices.DeleteFunc(root.Members, func(k syncproto.Known) bool { return k.Node != s.self && k.Node != p.ID })
	}
	s.Send(p, root)
	s.compareLate(p, now)
}

// gathersKnowledge reports whether a Root whose only news is what the members have seen is delayed, to collect more
// such news. In a long chain of nodes, each node's vector would otherwise travel the whole length by itself. So the
// nodes wait for different times, and the first one's Root collects the vectors of all others on its way.
func (s *Manager) gathersKnowledge(p *Peer, now time.Time) bool {
	if len(s.members) <= smallMesh || len(s.peers) == 1 || p.passOn || p.ID == s.hub {
		return false
	}
	return s.delayRoot(p, gatherTime/2+gatherTime*time.Duration(s.self[0])/256, now)
}

// lacksOnlyJournals reports whether nothing is queued for the peer, and it has acknowledged everything except the
// journals of databases. It returns false for a guest, a store, and a peer that gets changes through the gateways of
// sites.
func (p *Peer) lacksOnlyJournals() bool {
	for _, u := range p.unacked {
		if _, role := appfiles.Of(u.path, appfiles.ByName); role != appfiles.Journal {
			return false
		}
	}
	return len(p.out) == 0 && !p.Indirect && !p.Guest && !p.IsStore
}

// sendKnowledge sends a Root despite unacknowledged journals, if the members' vectors have changed. Both sides would
// otherwise wait: a peer that has changed or moved a database accepts a third machine's journal only once it knows that
// the third machine has seen that change.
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

// rootFor returns the Root message for p. A guest gets the root of the tree that it is shown, and no other member's
// vector. equal lists the peers that have reported the same root to this node, if it collects their roots (hub.go).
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

// compareLate compares this node's root with p's, once after this node has sent its root or has called compareLater. If
// the roots differ, it first gives the peer time to send a new one.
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

// CompareRoots acts on this node's root and the peer's last one. If they are equal, it records that both nodes have
// seen the same changes. Otherwise it starts or schedules a comparison.
func (s *Manager) CompareRoots(p *Peer) {
	root := s.tree.Root().State
	if p.Guest { // only the guest compares trees
		if p.HasTree(s.tree) {
			p.noteEqual()
		}
		return
	}
	if s.o.SendOnly && p.Seen.Covers(s.catalog.Seen()) {
		p.WasEqual, p.Compared = true, true // the peer has all of this node's changes, which is all that matters
	}
	if root != p.Root {
		// The first comparison does not wait for acknowledgements, because a peer that cannot apply announcements may
		// still have versions from before the session.
		if !p.Compared || !s.work.Changing() && !p.HasUnsent() {
			s.StartDiff(p)
		} else {
			p.compareLater() // no later Root may come to trigger the comparison
		}
		return
	}
	p.noteEqual()
	s.lastEqual[p.ID] = root
	if !p.HasUnsent() { // equal roots do not cover the versions that wait for open files
		p.AnnounceWaiting(s.o.Waiting.Paths())
	}
	s.work.RootsEqual()
	s.noteCaughtUp(p)
	if s.Compares(p) { // the peer has now seen the same, although it reports that only later
		p.Had = s.catalog.Seen().Of(s.self)
		s.catalog.NoteKnown(s.catalog.Seen())
	}
}

// compareLater schedules a comparison of the two roots, after the delay that the peer gets to send a new one.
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
