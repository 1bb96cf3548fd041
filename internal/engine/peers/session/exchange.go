package session

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"resonate/internal/engine/peers/progress"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file handles a peer's messages, and compares this node's tree with the peer's.
//
// Announcements cover only the changes that are made while a session is open. A comparison finds all others:
//
//  1. StartDiff asks for the top level of the peer's tree, usually because the roots differ (roots.go).
//  2. handleLevels compares each answer with this node's tree, and asks for the levels below the hashes that differ.
//  3. askFor requests the entries that differ, and the subtrees that this node lacks. The peer announces them like any
//     other change.
//
// A comparison only pulls, so each side runs its own. At most one runs for each peer, and none is repeated while its
// inputs are the same (diffKey). A path that the peer lacks is normally left for the peer to request. It is deleted
// here only if the peer must have deleted it and dropped the tombstone (wasDeleted).

// Send logs all state that a message may reveal, so that it survives a kill, and then sends the message.
func (s *Manager) Send(p *Peer, m syncproto.Message) {
	_ = s.catalog.WriteAhead()
	p.transmit(m)
}

// transmit sends a message to the peer, and closes the session if that fails. Any goroutine may call it. Unlike
// Manager.Send, it does not log the state that m reveals, so that must be logged already.
func (p *Peer) transmit(m syncproto.Message) {
	if err := p.conn.Send(m); err != nil {
		p.Close(fmt.Errorf("send: %w", err))
	}
}

// Handle handles one message of a peer. An error ends the session.
func (s *Manager) Handle(p *Peer, m syncproto.Message) error {
	if !s.IsOpen(p) {
		return errors.New("session is closed")
	}
	if p.Guest {
		return s.guests.handle(p, m)
	}
	if p.Silence.answered() {
		s.host.Returned()
	}
	if s.o.SendOnly && s.discardChange(p, m) {
		return nil
	}
	s.addStreamsIfDistant(p)
	return s.dispatch(p, m)
}

// dispatch passes a message to its handler. A handler's error is a protocol violation.
func (s *Manager) dispatch(p *Peer, m syncproto.Message) error {
	var err error
	switch m := m.(type) {
	case *syncproto.Ack:
		if p.AskedAll = p.AskedAll || m.AskedAll; len(m.Seqs) == 0 {
			p.worked.note()
		}
		for _, seq := range m.Seqs {
			p.acked(seq)
		}
		s.Pump(p)
	case *syncproto.Root:
		p.Skew.Heard(m.Time, time.Now())
		p.setRoot(m.State, m.Members)
		p.RootSent, p.contentOf = true, rootPair{m.State, m.Content}
		s.learn(m.Members, m.Horizon, p)
		s.handleHub(p, m)
		if !s.leavesToOthers(p) {
			s.CompareRoots(p)
		}
	case *syncproto.AskLevels:
		p.unanswered = m
		s.answerLevels(p)
	case *syncproto.Levels:
		err = s.handleLevels(p, m)
	case *syncproto.AskEntries:
		err = s.handleAskEntries(p, m.Paths)
	case *syncproto.AskSubtrees:
		// Nested paths are dropped, so that one message costs at most one walk through the tree.
		err = eachAllowed(folder.Outermost(m.Paths), func(top string) { s.announceSubtree(p, top) })
		s.Pump(p)
	case *syncproto.Expand:
		s.work.FlushRenames()
		s.expand(p, m.Seq)
	case *syncproto.Notices:
		if m.Wanted {
			p.asksFollow = m.Asking
			s.startNotices(p)
		}
		err = s.host.Handle(p, m)
	case *syncproto.Audience:
		p.audience = slices.SortedFunc(slices.Values(m.Nodes), compareIDs)
	case *syncproto.Members:
		err = s.handleMembers(p, m)
	case *syncproto.Site:
		p.Rank = *m
		s.reelect()
	case *syncproto.Bye:
		return p.bye(m)
	case *syncproto.Unknown:
		s.log.Debug("skipped a message of an unknown kind", "peer", p.ID.Short(), "kind", m.Kind)
	default:
		err = s.host.Handle(p, m)
	}
	if err != nil {
		return &protocolError{p.ID.Short(), err}
	}
	return nil
}

// eachAllowed calls do for each path. It stops with an error at the first path that a peer may not name.
func eachAllowed(paths []string, do func(string)) error {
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
func (s *Manager) handleAskEntries(p *Peer, paths []string) error {
	var gone []string
	err := eachAllowed(paths, func(path string) {
		switch e := s.tree.Get(path); {
		case s.defersAnswer(p, path, e, len(paths)):
		case e.Live():
			s.Reannounce(p, path, p.missedEdit(e))
		default:
			gone = append(gone, path)
		}
	})
	for _, path := range gone {
		s.Reannounce(p, path, false)
	}
	return err
}

// Reannounce queues a path that the peer has asked for, even if the peer has announced the same version. If bare is
// true, the peer lacks the content, so a small file is sent with the announcement.
func (s *Manager) Reannounce(p *Peer, path string, bare bool) {
	delete(p.theirs, path)
	p.Announce(path, bare)
	s.LastChange = time.Now()
}

// A diffKey is what the result of a comparison depends on. Besides the roots, the peer's vector and the horizon decide
// whether an entry that the peer lacks counts as deleted.
type diffKey struct {
	mine, theirs  merkle.Hash
	seen, horizon string // encoded vectors
	begun         bool   // always true, so that the key for two empty folders is not the zero value
}

// StartDiff starts a comparison with the peer's tree, unless one is under way, or the last one had the same roots,
// peer's vector and horizon.
func (s *Manager) StartDiff(p *Peer) {
	key := diffKey{
		mine: s.tree.Root().State, theirs: p.Root, begun: true,
		seen: string(merkle.EncodeVector(p.Seen)), horizon: string(merkle.EncodeVector(s.catalog.Horizon())),
	}
	if !s.Compares(p) {
		p.caughtUp = p.Root
		return
	}
	if p.diff != nil || p.diffed == key && !p.NeedsComparison() || (p.SendOnly && p.caughtUp == p.Root && !s.o.Guest) {
		return
	}
	p.diffed = key
	p.lacking, p.askedSubtrees = make(map[string]bool), false
	p.diff, p.seenAtDiff = syncproto.NewDiff(), s.catalog.Seen()
	byName := s.work.Comparing(p)
	p.diff.Filter, p.diffObsolete = func(step *merkle.Step) { s.filterStep(p, step, byName) }, false
	p.postponed, p.comparesDue = time.Time{}, false
	s.Send(p, p.diff.Start())
}

// startFirstDiff starts the first comparison of a session. A peer that returns with a tree that this node has had too
// has nothing new, so the comparison ends at the root. If the roots do not become equal then, the next one is complete.
func (s *Manager) startFirstDiff(p *Peer) {
	s.StartDiff(p)
	if s.o.Lazy || s.o.SendOnly || p.SendOnly { // a lazy node has a use for the peer's older versions
		return
	}
	if root, ok := s.lastEqual[p.ID]; ok && root == p.Root && p.diff != nil {
		p.diffObsolete, p.diffed.mine = true, noRoot
	}
}

// filterStep removes from a step of the comparison what need not be requested. If the roots have been equal meanwhile,
// it removes everything: this node may drop its tombstones before the peer does, and would fetch them all again. The
// directories in byName are compared name by name instead of being requested whole.
func (s *Manager) filterStep(p *Peer, step *merkle.Step, byName map[string]bool) {
	if p.diffObsolete {
		*step = merkle.Step{}
	}
	step.Subtrees = slices.DeleteFunc(step.Subtrees, func(dir string) bool {
		if byName[dir] {
			step.Ask = append(step.Ask, merkle.BucketID{Dir: dir})
		}
		return byName[dir]
	})
	s.withoutMoving(p, step)
}

// handleLevels continues the comparison with the levels that the peer has sent, and requests what differs.
func (s *Manager) handleLevels(p *Peer, m *syncproto.Levels) error {
	if p.diff == nil {
		return errors.New("unrequested tree levels")
	}
	found, err := p.diff.Take(s.tree, m)
	if err != nil {
		return err
	}
	s.findOverlap(p, found)
	s.work.Compared(p, found)
	if found.Ask != nil {
		s.Send(p, found.Ask)
	}
	if s.o.SendOnly {
		s.noteUntaken(p, found)
	} else {
		s.askFor(p, found)
	}
	if found.Done {
		p.diff, p.Compared = nil, p.Compared || p.postponed.IsZero()
		s.reportAskedAll(p)
		s.LastChange = time.Now()
	}
	return nil
}

// askFor requests the entries and subtrees that a comparison has found. It also deletes the entries that the peer lacks
// because it has deleted them and dropped their tombstones.
func (s *Manager) askFor(p *Peer, found syncproto.Found) {
	if s.o.Guest {
		s.followMember(p, found)
		found.Absent = nil
	}
	p.entries = append(p.entries, withoutTops(p.toAsk(found), found.Subtrees)...)
	p.subtrees = append(p.subtrees, found.Subtrees...)
	if !s.mounted || found.Done || len(p.entries)+len(p.subtrees) >= syncproto.MaxOpenNotices {
		s.sendAsks(p)
	}
	if p.seenAtDiff.Covers(s.catalog.Horizon()) { // this node has seen every deletion whose tombstone was dropped
		return
	}
	deletedDirs := make(map[string]bool) // each is listed before its contents
	for _, path := range found.Absent {
		dir, _ := merkle.SplitPath(path)
		if e := s.tree.Get(path); e.Live() && s.wasDeleted(p, path, e, deletedDirs[dir]) {
			if e.IsDir() {
				deletedDirs[path] = true
			}
			s.work.TakeDeleted(p, path, e)
		}
	}
}

// sendAsks requests the entries and subtrees that the comparison has found so far. A node with a mount has the peer
// hold back its answers until the last request, so that the notices of all changes arrive together. The mount needs
// that because the trees do not show in which order the peer made the changes.
func (s *Manager) sendAsks(p *Peer) {
	asks := syncproto.Ask(p.entries, p.subtrees)
	if p.askedNotices && s.mounted && len(asks) > 1 {
		s.Send(p, &syncproto.Notices{Wanted: true, Asking: true})
		asks = append(asks, &syncproto.Notices{Wanted: true})
	}
	for _, ask := range asks {
		s.Send(p, ask)
		p.askedAt, p.InOrder = time.Now(), false
	}
	p.entries, p.subtrees = nil, nil
}

// askedTime is how long a peer may take to announce the versions that it was asked for.
const askedTime = 2 * time.Second

// AwaitsVersions reports whether versions that a comparison has found may still be on their way. No message says that
// they are complete, unless the roots become equal.
func (s *Manager) AwaitsVersions(now time.Time) bool {
	for _, p := range s.peers {
		if wait := p.askedAt.Add(askedTime).Sub(now); wait > 0 && p.Root != s.tree.Root().State {
			s.loop.WakeIn(wait)
			return true
		}
	}
	return false
}

// withoutTops removes the tops of subtrees from entries: each comes with its subtree.
func withoutTops(entries, subtrees []string) []string {
	tops := make(map[string]bool, len(subtrees))
	for _, path := range subtrees {
		tops[path] = true
	}
	return slices.DeleteFunc(entries, func(path string) bool { return tops[path] })
}

// EndTurn runs at the end of each turn of the loop. It sends announcements and acknowledgements, and the root when
// nothing else is left.
func (s *Manager) EndTurn(now time.Time) {
	s.spreadMembers(now)
	parts := rootParts{sync.OnceValue(s.Knowledge), sync.OnceValue(s.agreement)}
	reading := s.work.Reading()
	if s.catalog.Scanned() && !reading {
		s.unread.Store(false)
	}
	for p := range s.Receivers() {
		if m := p.sent.Update(now, p.HasUnsent() || reading && !p.SendOnly, func() progress.Count { return s.leftFor(p) }); m != nil {
			s.Send(p, m)
		}
		s.endUploads(p, now)
		s.answerLevels(p)
		s.answerDeferred(p, now)
		s.Pump(p)
		s.closeNotices(p)
		for len(p.acks) > 0 {
			n := min(len(p.acks), syncproto.MaxAcks)
			s.Send(p, &syncproto.Ack{Seqs: slices.Clone(p.acks[:n])})
			p.acks = p.acks[n:]
		}
		s.reportWork(p, now)
		s.comparePostponed(p, now)
		s.catchUp(p)
		s.sendRootIfDue(p, now, parts)
	}
}

// NoteVersion notes that the peer has announced the version e of path. It is not announced back.
func (p *Peer) NoteVersion(path string, e *merkle.Entry) { p.theirs[path] = e.Hash() }

// Ack queues the acknowledgement of an announcement or an operation of the peer.
func (p *Peer) Ack(seq uint64) { p.acks = append(p.acks, seq) }

// Comparing reports whether this node is comparing the peer's tree with its own.
func (p *Peer) Comparing() bool { return p.diff != nil }

// AskAgain makes the next comparison with each peer run and request path again, even if no root has changed. Call it
// when this node has dropped a version that it still needs.
func (s *Manager) AskAgain(path string) {
	clear(s.lastEqual)
	for _, p := range s.peers {
		p.diffed, p.InOrder = diffKey{}, false
		if p.SendOnly { // toAsk would skip a path that the peer has already announced
			delete(p.theirs, path)
			p.caughtUp = noRoot
		}
	}
}

// wasDeleted reports whether p lacks the entry e because it has deleted the path and dropped the tombstone. dirGone
// says that the same holds for the parent directory. The horizon proves a deletion only if it was computed with this
// node, or with the store or index from which this node got e.
func (s *Manager) wasDeleted(p *Peer, path string, e *merkle.Entry, dirGone bool) bool {
	horizon := s.catalog.Horizon()
	counted := reconcile.Counted(e, p.Reported(s.self), horizon) || s.cameFromStore(p, e) ||
		s.cluster.Inherited(members.ID(s.self), e.Version.Vector)
	return counted && reconcile.Forgotten(path, e, dirGone, p.seenAtDiff, p.Seen, horizon)
}
