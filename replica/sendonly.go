package replica

import (
	"slices"

	"resonate/control"
	"resonate/merkle"
	"resonate/syncproto"
)

// A send-only node takes nothing that peers publish, neither onto its disk nor into its tree. So it never passes on a
// version that it does not have. It states its mode in its hello, and peers then announce nothing to it. It finds the
// differences by comparing trees, and reports them to its user.
//
// Its tree and a peer's may differ for good, so equal roots cannot show that all is done. The peer has caught up when
// it has compared the trees for the last announced root, and has dealt with all that it asked for then. The peer has
// then seen all that the send-only node has, and says so when it sends its own root.

// oneWay is what the loop knows of a session of which one side only sends.
type oneWay struct {
	// Of a peer that only sends.
	lacking map[string]bool // paths that it was asked for, and has not announced yet
	more    bool            // it was asked for whole directories: the trees are to be compared again
	caught  merkle.Hash     // its last root that this node has caught up with

	// Where this node only sends.
	finding, untaken untaken // of the diff under way, and of the last one that has ended
}

// untaken are paths at which a peer has another version, which is not taken.
type untaken struct {
	paths []string // the first of them
	count int
}

func (u *untaken) add(paths []string) {
	u.count += len(paths)
	u.paths = append(u.paths, paths[:min(len(paths), maxListed-len(u.paths))]...)
}

// turnsAway acknowledges a peer's changes without applying them. It returns false for any other message.
func (r *Replica) turnsAway(p *peer, m syncproto.Message) bool {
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

// notTaken notes, on a send-only node, the paths at which a peer's tree differs.
func (r *Replica) notTaken(p *peer, found syncproto.Found) {
	p.finding.add(withoutTops(found.Entries, found.Subtrees))
	p.finding.add(found.Subtrees)
	if found.Done {
		p.untaken, p.finding = p.finding, untaken{}
	}
}

// untakenList lists for the user the paths at which peers have other versions, each path once. more is a lower bound
// for the paths left out, since several peers may have the same ones.
func (r *Replica) untakenList() (out []control.Untaken, more int) {
	all, listed := 0, make(map[string]bool)
	for _, id := range sortedNodes(r.peers) {
		p := r.peers[id]
		all = max(all, p.untaken.count)
		for _, path := range p.untaken.paths {
			if !listed[path] {
				listed[path] = true
				out = append(out, control.Untaken{Path: path, Peer: p.name})
			}
		}
	}
	all = max(all, len(out))
	out, _ = cutTo(out, maxListed)
	return out, all - len(out)
}

// toAsk returns the paths to ask a peer for. It skips those that a send-only peer has announced already, because the
// trees stay different.
func (p *peer) toAsk(found syncproto.Found) []string {
	if !p.deaf {
		return found.Entries
	}
	p.more = p.more || len(found.Subtrees) > 0
	ask := slices.DeleteFunc(found.Entries, func(path string) bool { _, told := p.theirs[path]; return told })
	for _, path := range ask {
		p.lacking[path] = true
	}
	return ask
}

// askAgain forgets that a send-only peer has announced a path, so that it is asked for it again.
func (p *peer) askAgain(path string) {
	if p.deaf {
		delete(p.theirs, path)
		p.caught = merkle.Hash{}
	}
}

// catchUp checks whether this node has all that a send-only peer has, and notes it if so.
func (r *Replica) catchUp(p *peer) {
	switch {
	case !p.deaf || r.busy(changing):
		return
	case p.caught == p.root && r.compares(p): // its deletions count as seen once the index has them, which is later
		r.advanceHorizon()
		return
	case p.caught == p.root || p.diff != nil || p.diffed[1] != p.root || p.more || len(p.lacking) > 0:
		return
	}
	for _, queue := range r.paths.queues() {
		if slices.ContainsFunc(queue, func(in *incoming) bool { return slices.Contains(in.from, p) }) {
			return
		}
	}
	p.caught = p.root
	r.hasSeen(p)
}

// anyTakes tells whether a connected peer takes what is published here.
func (r *Replica) anyTakes() bool {
	for _, p := range r.peers {
		if r.compares(p) && (!p.deaf || p.root == r.tree.Root().State) {
			return true
		}
	}
	return false
}
