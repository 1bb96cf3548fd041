package replica

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"resonate/folder"
	"resonate/members"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/barriers"
	"resonate/replica/internal/progress"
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

// tells stores the peer's root, and the vector of what that tree has seen. The two belong together: what other nodes
// know of the peer may be newer than its root.
func (p *peer) tells(root merkle.Hash, known []syncproto.Known) {
	p.root, p.seen, p.known = root, nil, known
	for _, k := range known {
		if k.Node == p.id {
			p.seen = k.Seen
		}
	}
}

// send writes down all that a message may reveal, and then sends it.
func (r *Replica) send(p *peer, m syncproto.Message) {
	_ = r.catalog.WriteAhead()
	p.transmit(m)
}

// transmit is send for goroutines other than the loop. What m reveals must be written down already.
func (p *peer) transmit(m syncproto.Message) {
	if err := p.conn.Send(m); err != nil {
		p.cancel(fmt.Errorf("send: %w", err))
	}
}

// handle takes in one message. An error ends the session.
func (r *Replica) handle(p *peer, m syncproto.Message) error {
	if r.peers[p.id] != p {
		return errors.New("session is closed")
	}
	p.silence = barriers.Silence{}
	if r.o.Mode == Send && r.turnsAway(p, m) {
		return nil
	}
	r.widenIfFar(p)
	var err error
	switch m := m.(type) {
	case *syncproto.Announcements:
		err = r.handleAnnouncements(p, m)
	case *syncproto.Ack:
		for _, seq := range m.Seqs {
			p.acked(seq)
		}
		r.pump(p)
	case *syncproto.Root:
		p.skew.Heard(m.Time, time.Now())
		p.tells(m.State, m.Members)
		p.rootSent = true
		r.learn(m.Members, m.Horizon, p)
		if !r.leavesToOthers(p) {
			r.compareRoots(p)
		}
	case *syncproto.AskLevels:
		for _, answer := range syncproto.Answer(r.tree, m) {
			r.send(p, answer)
		}
	case *syncproto.Levels:
		err = r.handleLevels(p, m)
	case *syncproto.AskEntries:
		err = r.handleAskEntries(p, m.Paths)
	case *syncproto.AskSubtrees:
		// so that one message costs no more than one walk through the tree
		err = r.eachAllowed(folder.Outermost(m.Paths), func(top string) { r.askedForAll(p, top) })
		r.pump(p)
	case *syncproto.Move:
		err = r.handleMove(p, m)
	case *syncproto.RemoveAll:
		err = r.handleRemoveAll(p, m)
	case *syncproto.Expand:
		r.expand(p, m.Seq)
	case *syncproto.Offer:
		err = r.handleOffer(p, m)
	case *syncproto.Members:
		err = r.handleMembers(p, m)
	case *syncproto.Barrier:
		r.handleBarrier(p, m)
	case *syncproto.Batch:
		err = r.handleBatch(p, m)
	case *syncproto.Site:
		r.handleSite(p, m)
	case *syncproto.Loan:
		r.permits.HandleLoan(lockPeer{r, p}, m)
	case *syncproto.MergeQuery:
		err = handleMergeQuery(r, p, m)
	case *syncproto.Total:
		r.received.Expect(p.id, m)
	case *syncproto.Bye:
		return &ByeError{m.Reason}
	case *syncproto.Unknown:
		r.log.Debug("skipped a message of an unknown kind", "peer", p.id.Short(), "kind", m.Kind)
	default:
		err = fmt.Errorf("%T out of order", m)
	}
	if err != nil {
		return &protocolError{p.id.Short(), err}
	}
	return nil
}

func (r *Replica) eachAllowed(paths []string, do func(string)) error {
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
func (r *Replica) handleAskEntries(p *peer, paths []string) error {
	var gone []string
	err := r.eachAllowed(paths, func(path string) {
		if r.tree.Get(path).Live() {
			r.askedFor(p, path, false)
		} else {
			gone = append(gone, path)
		}
	})
	for _, path := range gone {
		r.askedFor(p, path, false)
	}
	return err
}

// askedFor announces a path that the peer asks for, whatever it announced before. bare means that the peer has nothing
// there.
func (r *Replica) askedFor(p *peer, path string, bare bool) {
	delete(p.theirs, path)
	p.tell(path, bare)
	r.lastChange = time.Now()
}

func (r *Replica) handleAnnouncements(p *peer, m *syncproto.Announcements) error {
	for i := range m.List {
		a := &m.List[i]
		if err := folder.Allowed(a.Path); err != nil {
			return err
		}
		files, err := bundleOf(p, a)
		if err != nil {
			return err
		}
		in := &incoming{
			path: a.Path, theirs: a.Entry, hint: a.Hint, blocks: a.Blocks, data: a.Data, below: a.Below,
			count: a.BlockCount, differ: a.Difference,
			from: []*peer{p}, acks: []ack{{to: p, seq: a.Seq}},
		}
		if files == nil {
			r.takeTold(in)
		} else {
			r.takeWithBundle(in, files)
		}
		r.addToBatch(p, in)
	}
	return nil
}

// takeTold is take for a version that the peers in in.from have announced.
func (r *Replica) takeTold(in *incoming) {
	for _, p := range in.from {
		p.theirs[in.path] = in.theirs.Hash()
		delete(p.lacking, in.path)
	}
	r.crash.Announced(in.path, in.theirs)
	r.backups.lineage.Announced(in.theirs)
	_ = r.awaitPrefetch(in.path, in.theirs.Content) // a version that needs it waits later
	r.takeForgotten(in.from[0], in.path, in.theirs)
	r.take(in)
}

// startDiff starts a comparison with the peer's tree, unless one is under way or was done for the same roots.
func (r *Replica) startDiff(p *peer) {
	roots := [2]merkle.Hash{r.tree.Root().State, p.root}
	if !r.compares(p) {
		p.caught = p.root
		return
	}
	if p.diff != nil || p.diffed == roots || (p.deaf && p.caught == p.root) {
		return
	}
	p.diffed = roots
	p.lacking, p.more = make(map[string]bool), false
	p.diff, p.before = syncproto.NewDiff(), r.catalog.Seen()
	r.send(p, p.diff.Start())
}

func (r *Replica) handleLevels(p *peer, m *syncproto.Levels) error {
	if p.diff == nil {
		return errors.New("unrequested tree levels")
	}
	found, err := p.diff.Take(r.tree, m)
	if err != nil {
		return err
	}
	if found.Ask != nil {
		r.send(p, found.Ask)
	}
	if r.o.Mode == Send {
		r.notTaken(p, found)
	} else {
		r.askFor(p, found)
	}
	if found.Done {
		p.diff, p.compared = nil, true
		r.lastChange = time.Now()
	}
	return nil
}

// askFor asks a peer for the entries that differ. It treats entries that the peer has forgotten as deleted.
func (r *Replica) askFor(p *peer, found syncproto.Found) {
	for _, ask := range syncproto.Ask(withoutTops(p.toAsk(found), found.Subtrees), found.Subtrees) {
		r.send(p, ask)
	}
	for _, path := range found.Absent {
		if e := r.tree.Get(path); e.Live() && reconcile.Forgotten(path, e, p.before, p.seen, r.catalog.Horizon()) {
			r.take(&incoming{path: path, theirs: e, forgottenBy: p})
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

// talk ends a turn of the loop towards the peers: acknowledgements, announcements, and the root when all is quiet.
func (r *Replica) talk(now time.Time) {
	r.barriers.SendReplies()
	r.inquiries.Answer(func(m *syncproto.MergeQuery) bool { return mayResolve(r, m, now) })
	r.spreadMembers(now)
	knowledge := sync.OnceValue(r.knowledge) // it grows with the members, and is the same for all peers
	reading := r.o.Mode != Receive && r.filesUnread()+r.paths.count(changedHere) > 0 && r.busy(reconcile.Hashing|reconcile.Publishing)
	for _, p := range r.peers {
		if m := p.sent.Update(now, p.owes() || reading && !p.deaf, func() progress.Count { return r.leftFor(p) }); m != nil {
			r.send(p, m)
		}
		r.pump(p)
		for len(p.acks) > 0 {
			n := min(len(p.acks), syncproto.MaxAcks)
			r.send(p, &syncproto.Ack{Seqs: slices.Clone(p.acks[:n])})
			p.acks = p.acks[n:]
		}
		r.catchUp(p)
		r.tellRoot(p, now, knowledge)
	}
}

// tellRoot sends a peer the root if that is news, once the peer has acknowledged all announcements.
func (r *Replica) tellRoot(p *peer, now time.Time, knowledge func() merkle.Hash) {
	if r.busy(unsettled) || p.owes() || p.diff != nil {
		return
	}
	rests := now.Sub(r.lastChange)
	// more may come, and a root costs the hashes of all directories on the way
	if wait := r.rootRest() - rests; wait > 0 {
		r.loop.WakeIn(wait)
		return
	}
	r.unrooted = 0
	key := rootKey{r.tree.Root().State, merkle.Hash{1}} // an empty folder is told, too
	if !p.indirect {                                    // what members have seen travels the same route as changes
		key.knowledge = knowledge()
	}
	switch {
	case key == p.told:
		r.compareLate(p, now)
		return
	case key.state == p.told.state && rests < knowledgeDelay:
		r.loop.WakeIn(knowledgeDelay - rests)
		return
	}
	p.told, p.toldAt = key, now
	root := r.rootNow()
	if p.indirect {
		root.Members = root.Members[:1] // this node
	}
	r.send(p, root)
	r.compareLate(p, now)
}

// rootRest returns how long nothing must have changed before the root is sent. After many changes that is longer than a
// mount gathers files, unless there is a waiter.
func (r *Replica) rootRest() time.Duration {
	if r.unrooted > rushFiles && len(r.waiters) == 0 {
		return rushRest * 3 / 2
	}
	return rootDelay
}

// rootNow returns a Root message with the tree's root, and what each member has seen.
func (r *Replica) rootNow() *syncproto.Root {
	r.catalog.WriteAheadSeen(r.knowledge())
	root := r.tree.Root()
	m := &syncproto.Root{State: root.State, Content: root.Content, Members: r.known(), Horizon: r.catalog.Horizon()}
	m.Time = time.Now().UnixMicro()
	m.Fit()
	return m
}

// compareLate is compareRoots after this node has sent its root. It gives the peer time to answer.
func (r *Replica) compareLate(p *peer, now time.Time) {
	switch wait := r.answerIn(p, now); {
	case p.toldAt.IsZero():
	case wait > 0 && r.tree.Root().State != p.root:
		r.loop.WakeIn(wait)
	default:
		p.toldAt = time.Time{}
		r.compareRoots(p)
	}
}

// compareRoots runs when either root becomes known. Equal roots mean that both nodes have seen the same. Different
// roots start a comparison.
func (r *Replica) compareRoots(p *peer) {
	root := r.tree.Root().State
	if r.o.Mode == Send && p.seen.Covers(r.catalog.Seen()) {
		p.equal, p.compared = true, true // in all that counts
	}
	if root != p.root {
		// A peer that cannot apply announcements may still have versions from before the session.
		if !p.compared || !r.busy(changing) && !p.owes() {
			r.startDiff(p)
		}
		return
	}
	p.equal, p.compared = true, true
	p.untaken = untaken{}
	clear(p.theirs)
	p.dropHeld()
	if r.paths.count(inbound) == 0 {
		r.parts.DropSettled(time.Now())
	}
	r.hasSeen(p)
}

// hasSeen notes that all that a peer's tree holds is in this one.
func (r *Replica) hasSeen(p *peer) {
	if !r.compares(p) {
		return
	}
	r.catalog.AddSeen(p.seen)
	r.catalog.NoteEqual()
	r.advanceHorizon()
	if l := &r.backups.lineage; !l.Merged {
		l.Merged = r.hasAllOfMembers()
	}
	if r.crash.Saved() != nil && r.reread.Len() == 0 && !r.busy(scanning|unsent|arriving) && r.crash.Settle(r.hasAllOfMembers(), r.catalog.Horizon()) {
		r.catalog.CommitLater()
	}
}

// hasAllOfMembers reports whether all members with a folder are connected, and this node has all that they announced.
func (r *Replica) hasAllOfMembers() bool {
	return !slices.ContainsFunc(r.cluster.List(), func(m members.Member) bool {
		p := r.peers[merkle.NodeID(m.ID)]
		has := p != nil && r.compares(p) && (p.root == r.tree.Root().State || p.deaf && p.caught == p.root)
		return !has && merkle.NodeID(m.ID) != r.self && !m.Witness && !m.Forgotten
	})
}

// known returns what every member is known to have seen.
func (r *Replica) known() []syncproto.Known {
	out := []syncproto.Known{{Node: r.self, Seen: r.catalog.SeenDurably()}}
	for _, n := range sortedNodes(r.members) {
		if n != r.self {
			out = append(out, syncproto.Known{Node: n, Seen: r.members[n]})
		}
	}
	return out
}

// knowledge is a hash over what known returns and the horizon.
func (r *Replica) knowledge() merkle.Hash {
	var b []byte
	for _, k := range r.known() {
		b = append(b, k.Node[:]...)
		b = merkle.AppendVector(b, 1, k.Seen)
	}
	return merkle.HashBlock(merkle.AppendVector(b, 2, r.catalog.Horizon()))
}

// learn takes in what a peer knows of the members, and its horizon. It skips nodes that are not members, or not yet:
// this node would wait for them, and pass them on, for ever.
func (r *Replica) learn(known []syncproto.Known, horizon merkle.Vector, p *peer) {
	_, met := r.members[p.id]
	for _, k := range known {
		if m, ok := r.cluster.Member(members.ID(k.Node)); k.Node != r.self && !m.Forgotten && (ok || k.Node == p.id) {
			r.members[k.Node] = r.members[k.Node].Join(k.Seen)
			r.catalog.NoteStamps(k.Seen)
		}
	}
	if _, known := r.members[p.id]; !known && !r.cluster.Forgotten(members.ID(p.id)) {
		r.members[p.id] = nil
	}
	r.raiseHorizon(r.catalog.Horizon().Join(horizon))
	if !met { // that there is a peer must not be forgotten
		r.catalog.WriteAheadSeen(r.knowledge())
		r.catalog.CommitSoon()
	}
}

// advanceHorizon raises the horizon to what every member has seen. A node that knows no other member has no horizon: it
// may be restored from a backup made before it met them, and what it lost would pass for deleted. It still drops its
// tombstones, which no peer needs.
func (r *Replica) advanceHorizon() {
	h, alone := r.catalog.SeenDurably(), true
	for id, seen := range r.members {
		if !r.isWitness(id) {
			h, alone = h.Meet(seen), false
		}
	}
	if alone {
		r.dropSeen(r.catalog.SeenOrMade())
		return
	}
	r.raiseHorizon(r.catalog.Horizon().Join(h))
}

// raiseHorizon drops the tombstones that everybody has seen.
func (r *Replica) raiseHorizon(h merkle.Vector) {
	if h.Equal(r.catalog.Horizon()) {
		return
	}
	r.catalog.SetHorizon(h)
	r.catalog.CommitLater()
	r.dropSeen(h)
}

// dropSeen drops the tombstones and the earlier versions at or below h.
func (r *Replica) dropSeen(h merkle.Vector) {
	r.catalog.DropTombstones(h)
	r.bases.DropSeen(h)
}
