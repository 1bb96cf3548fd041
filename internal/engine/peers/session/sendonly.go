package session

import (
	"slices"

	"resonate/internal/control"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file has both sides of a session with a send-only node.
//
// A send-only node takes nothing that peers publish, neither onto its disk nor into its tree. So it never passes on a
// version that it does not have. It states its mode in its hello, and peers then announce nothing to it. It finds the
// differences by comparing trees, and reports them to its user.
//
// Its tree and a peer's may differ for good, so equal roots cannot show that all is done. The peer has caught up when
// it has compared the trees for the last announced root, and has applied all that it asked for then. The peer has then
// seen all that the send-only node has, and says so when it sends its own root.

// oneWay is the state of a session in which one side is send-only.
type oneWay struct {
	contentOf rootPair // the hashes in the peer's last Root

	// These are used if the peer is send-only.
	lacking       map[string]bool // paths that the peer was asked for, and has not announced yet
	askedSubtrees bool            // it was asked for whole directories: the trees must be compared again
	caughtUp      merkle.Hash     // its last root that this node has caught up with

	// These are used if this node is send-only.
	finding, untaken untaken // the results of the running comparison, and of the last finished one

	unanswered *syncproto.AskLevels // see answerLevels
}

// answerLevels answers the peer's pending request for levels of the tree, if there is one. A send-only node that is
// joining waits until it knows which of its files it may show (Work.Sorting). If it left them out, the peer would
// conclude that it has caught up.
func (s *Manager) answerLevels(p *Peer) {
	if m := p.unanswered; m != nil && !(s.o.SendOnly && s.work.Sorting()) {
		p.unanswered = nil
		s.work.FlushRenames()
		s.sendLevels(p, m)
	}
}

// noRoot is a hash that matches no tree. The zero hash cannot serve for that, because it is the root of an empty tree.
var noRoot = merkle.Hash{1}

// A rootPair is the two hashes of a tree.
type rootPair struct{ state, content merkle.Hash }

// SameFiles reports whether the peer is known to have the same files. The trees may still differ: a send-only node
// never takes the tombstone of a file that a peer has created and deleted.
func (s *Manager) SameFiles(p *Peer) bool {
	root := s.tree.Root()
	return p.Root == root.State || p.contentOf == rootPair{p.Root, root.Content}
}

// maxListed is how many paths the status lists.
const maxListed = 1000

// untaken lists paths at which a peer has another version, which this node does not apply.
type untaken struct {
	paths []string // at most maxListed of the paths
	count int
}

func (u *untaken) add(paths []string) {
	u.count += len(paths)
	u.paths = append(u.paths, paths[:min(len(paths), maxListed-len(u.paths))]...)
}

// discardChange acknowledges a peer's changes without applying them. It returns false for any other message.
func (s *Manager) discardChange(p *Peer, m syncproto.Message) bool {
	switch m := m.(type) {
	case *syncproto.Announcements:
		for i := range m.List {
			p.acks = append(p.acks, m.List[i].Seq)
		}
	case *syncproto.Move:
		p.acks = append(p.acks, m.Seq)
	case *syncproto.RemoveAll:
		p.acks = append(p.acks, m.Seq)
	case *syncproto.Offer:
	default:
		return false
	}
	return true
}

// noteUntaken notes, on a send-only node, the paths at which a peer's tree differs.
func (s *Manager) noteUntaken(p *Peer, found syncproto.Found) {
	p.finding.add(withoutTops(found.Entries, found.Subtrees))
	p.finding.add(found.Subtrees)
	if found.Done {
		p.untaken, p.finding = p.finding, untaken{}
	}
}

// Untaken lists for the user of a send-only node the paths at which peers have other versions, which this node does not
// apply. Each path is listed once. more is a lower bound for the paths left out, since several peers may have the same
// ones.
func (s *Manager) Untaken() (out []control.UnappliedChange, more int) {
	all, listed := 0, make(map[string]bool)
	for _, id := range merkle.SortedNodes(s.peers) {
		p := s.peers[id]
		if s.SameFiles(p) {
			continue
		}
		all = max(all, p.untaken.count)
		for _, path := range p.untaken.paths {
			if !listed[path] {
				listed[path] = true
				out = append(out, control.UnappliedChange{Path: path, Peer: p.Label()})
			}
		}
	}
	all = max(all, len(out))
	out = out[:min(len(out), maxListed)]
	return out, all - len(out)
}

// Untaken returns the paths at which the peer had another version in the last comparison, and how many more there were.
func (p *Peer) Untaken() (paths []string, more int) {
	return p.untaken.paths, p.untaken.count - len(p.untaken.paths)
}

// CompareNow reports whether this node's tree has been compared with the peer's last root. If not, it starts the
// comparison.
func (s *Manager) CompareNow(p *Peer) bool {
	if p.Root == s.tree.Root().State {
		p.untaken = untaken{}
		return true
	}
	s.StartDiff(p)
	return p.diff == nil
}

// toAsk returns the paths to ask a peer for. It skips those that a send-only peer has announced already, because the
// trees stay different.
func (p *Peer) toAsk(found syncproto.Found) []string {
	if !p.SendOnly {
		return found.Entries
	}
	p.askedSubtrees = p.askedSubtrees || len(found.Subtrees) > 0
	ask := slices.DeleteFunc(found.Entries, func(path string) bool { _, announced := p.theirs[path]; return announced })
	for _, path := range ask {
		p.lacking[path] = true
	}
	return ask
}

// catchUp checks whether this node has applied all that a send-only peer has. If so, it records that this node has seen
// the peer's changes, and advances the horizon, as equal roots do for another peer.
func (s *Manager) catchUp(p *Peer) {
	switch {
	case !p.SendOnly || s.work.Changing():
		return
	case p.caughtUp == p.Root && s.Compares(p): // the peer's deletions count as seen once the index is saved
		s.AdvanceHorizon()
		return
	case p.caughtUp == p.Root || p.diff != nil || p.diffed.theirs != p.Root || p.askedSubtrees || len(p.lacking) > 0:
		return
	case s.work.Receiving(p), !p.postponed.IsZero():
		return
	}
	p.caughtUp = p.Root
	s.noteCaughtUp(p)
}

// AnyAccepts reports whether a connected peer accepts this node's changes.
func (s *Manager) AnyAccepts() bool {
	for _, p := range s.peers {
		if s.Compares(p) && (!p.SendOnly || p.Root == s.tree.Root().State) {
			return true
		}
	}
	return false
}

// NoteAnswered notes that the peer has announced a path that it may have been asked for.
func (p *Peer) NoteAnswered(path string) { delete(p.lacking, path) }
