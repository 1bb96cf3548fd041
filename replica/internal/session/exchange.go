package session

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/barriers"
	"resonate/replica/internal/progress"
	"resonate/syncproto"
)

// Send writes down all that a message may reveal, and then sends it.
func (r *Manager) Send(p *Peer, m syncproto.Message) {
	_ = r.catalog.WriteAhead()
	p.transmit(m)
}

// transmit is send for goroutines other than the loop. What m reveals must be written down already.
func (p *Peer) transmit(m syncproto.Message) {
	if err := p.conn.Send(m); err != nil {
		p.Close(fmt.Errorf("send: %w", err))
	}
}

// Handle takes in one message. An error ends the session.
func (r *Manager) Handle(p *Peer, m syncproto.Message) error {
	if r.peers[p.ID] != p {
		return errors.New("session is closed")
	}
	p.Silence = barriers.Silence{}
	if r.o.SendOnly && r.discardChange(p, m) {
		return nil
	}
	r.widenIfFar(p)
	var err error
	switch m := m.(type) {
	case *syncproto.Ack:
		for _, seq := range m.Seqs {
			p.acked(seq)
		}
		r.Pump(p)
	case *syncproto.Root:
		p.Skew.Heard(m.Time, time.Now())
		p.setRoot(m.State, m.Members)
		p.RootSent = true
		r.learn(m.Members, m.Horizon, p)
		if !r.leavesToOthers(p) {
			r.CompareRoots(p)
		}
	case *syncproto.AskLevels:
		for _, answer := range syncproto.Answer(r.tree, m) {
			r.Send(p, answer)
		}
	case *syncproto.Levels:
		err = r.handleLevels(p, m)
	case *syncproto.AskEntries:
		err = r.handleAskEntries(p, m.Paths)
	case *syncproto.AskSubtrees:
		// so that one message costs no more than one walk through the tree
		err = r.eachAllowed(folder.Outermost(m.Paths), func(top string) { r.announceSubtree(p, top) })
		r.Pump(p)
	case *syncproto.Expand:
		r.expand(p, m.Seq)
	case *syncproto.Members:
		err = r.handleMembers(p, m)
	case *syncproto.Site:
		r.handleSite(p, m)
	case *syncproto.Bye:
		return &ByeError{m.Reason}
	case *syncproto.Unknown:
		r.log.Debug("skipped a message of an unknown kind", "peer", p.ID.Short(), "kind", m.Kind)
	default:
		err = r.host.Handle(p, m)
	}
	if err != nil {
		return &protocolError{p.ID.Short(), err}
	}
	return nil
}

func (r *Manager) eachAllowed(paths []string, do func(string)) error {
	for _, path := range paths {
		if err := folder.Allowed(path); err != nil {
			return err
		}
		do(path)
	}
	return nil
}

// handleAskEntries announces the requested paths, live ones first, so that the peer never lacks both names of a moved
// file.
func (r *Manager) handleAskEntries(p *Peer, paths []string) error {
	var gone []string
	err := r.eachAllowed(paths, func(path string) {
		if r.tree.Get(path).Live() {
			r.Reannounce(p, path, false)
		} else {
			gone = append(gone, path)
		}
	})
	for _, path := range gone {
		r.Reannounce(p, path, false)
	}
	return err
}

// Reannounce announces a path that the peer asks for, whatever it announced before. bare means that the peer has nothing
// there.
func (r *Manager) Reannounce(p *Peer, path string, bare bool) {
	delete(p.theirs, path)
	p.Announce(path, bare)
	r.LastChange = time.Now()
}

// StartDiff starts a comparison with the peer's tree, unless one is under way or was done for the same roots.
func (r *Manager) StartDiff(p *Peer) {
	roots := [2]merkle.Hash{r.tree.Root().State, p.Root}
	if !r.Compares(p) {
		p.caughtUp = p.Root
		return
	}
	if p.diff != nil || p.diffed == roots || (p.SendOnly && p.caughtUp == p.Root) {
		return
	}
	p.diffed = roots
	p.Diffs++
	p.lacking, p.askedSubtrees = make(map[string]bool), false
	p.diff, p.seenAtDiff = syncproto.NewDiff(), r.catalog.Seen()
	r.Send(p, p.diff.Start())
}

func (r *Manager) handleLevels(p *Peer, m *syncproto.Levels) error {
	if p.diff == nil {
		return errors.New("unrequested tree levels")
	}
	found, err := p.diff.Take(r.tree, m)
	if err != nil {
		return err
	}
	if found.Ask != nil {
		r.Send(p, found.Ask)
	}
	if r.o.SendOnly {
		r.noteUntaken(p, found)
	} else {
		r.askFor(p, found)
	}
	if found.Done {
		p.diff, p.Compared = nil, true
		r.LastChange = time.Now()
	}
	return nil
}

// askFor asks a peer for the entries that differ. It treats entries that the peer has forgotten as deleted.
func (r *Manager) askFor(p *Peer, found syncproto.Found) {
	for _, ask := range syncproto.Ask(withoutTops(p.toAsk(found), found.Subtrees), found.Subtrees) {
		r.Send(p, ask)
	}
	for _, path := range found.Absent {
		if e := r.tree.Get(path); e.Live() && reconcile.Forgotten(path, e, p.seenAtDiff, p.Seen, r.catalog.Horizon()) {
			r.work.TakeDeleted(p, path, e)
		}
	}
}

// withoutTops removes the tops of subtrees from entries: each comes with its subtree.
func withoutTops(entries, subtrees []string) []string {
	tops := make(map[string]bool, len(subtrees))
	for _, path := range subtrees {
		tops[path] = true
	}
	return slices.DeleteFunc(entries, func(path string) bool { return tops[path] })
}

// EndTurn ends a turn of the loop towards the peers: acknowledgements, announcements, and the root when all is quiet.
func (r *Manager) EndTurn(now time.Time) {
	r.spreadMembers(now)
	knowledge := sync.OnceValue(r.Knowledge) // it grows with the members, and is the same for all peers
	reading := r.work.Reading()
	for _, p := range r.peers {
		if m := p.sent.Update(now, p.Owes() || reading && !p.SendOnly, func() progress.Count { return r.leftFor(p) }); m != nil {
			r.Send(p, m)
		}
		r.Pump(p)
		for len(p.acks) > 0 {
			n := min(len(p.acks), syncproto.MaxAcks)
			r.Send(p, &syncproto.Ack{Seqs: slices.Clone(p.acks[:n])})
			p.acks = p.acks[n:]
		}
		r.catchUp(p)
		r.sendRoot(p, now, knowledge)
	}
}

// NoteVersion notes that the peer has announced the version e of path. It is not announced back.
func (p *Peer) NoteVersion(path string, e *merkle.Entry) { p.theirs[path] = e.Hash() }

// Ack queues the acknowledgement of an announcement or an operation of the peer.
func (p *Peer) Ack(seq uint64) { p.acks = append(p.acks, seq) }

// Comparing reports whether this node is comparing the peer's tree with its own.
func (p *Peer) Comparing() bool { return p.diff != nil }

// AskAgain makes the next comparison with each peer find path again, even if no root has changed.
func (r *Manager) AskAgain(path string) {
	for _, p := range r.peers {
		p.diffed = [2]merkle.Hash{}
		p.askAgain(path)
	}
}
