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
	"resonate/syncproto"
)

// rootDelay is how long nothing must have changed before a node tells its root; knowledgeDelay, before it tells only
// what it has seen. A peer that is told another root than its own has answerDelay to tell a new one, before it is asked for the difference: most
// often it is about to come to the same.
const (
	rootDelay      = 15 * time.Millisecond
	knowledgeDelay = 500 * time.Millisecond
	answerDelay    = 500 * time.Millisecond
)

// A rootKey is what a Root message tells, to see whether it would tell anything new.
type rootKey struct{ state, knowledge merkle.Hash }

// tells takes in a root of the peer's tree and, with it, what that tree holds all of. The two belong together: what others
// know of the peer may be newer than its root.
func (p *peer) tells(root merkle.Hash, known []syncproto.Known) {
	p.root, p.seen, p.known = root, nil, known
	for _, k := range known {
		if k.Node == p.id {
			p.seen = k.Seen
		}
	}
}

// send sends a message, when all that it may tell is written down.
func (r *Replica) send(p *peer, m syncproto.Message) {
	_ = r.writeDown()
	p.transmit(m)
}

// transmit is send for who is not the loop: what m tells is written down.
func (p *peer) transmit(m syncproto.Message) {
	if err := p.conn.Send(m); err != nil {
		p.cancel(fmt.Errorf("send: %w", err))
	}
}

// handle takes in one message. An error ends the session.
func (r *Replica) handle(p *peer, m syncproto.Message) error {
	if r.peers[p.id] != p {
		return errors.New("session is over")
	}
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
		p.tells(m.State, m.Members)
		r.learn(m.Members, m.Horizon, p)
		if !r.leavesToOthers(p) {
			r.compareRoots(p)
		}
	case *syncproto.AskLevels:
		for _, answer := range syncproto.Answer(&r.tree, m) {
			r.send(p, answer)
		}
	case *syncproto.Levels:
		err = r.handleLevels(p, m)
	case *syncproto.AskEntries:
		err = r.handleAskEntries(p, m.Paths)
	case *syncproto.AskSubtrees:
		err = r.eachAllowed(folder.Outermost(m.Paths), func(dir string) { // so that one message costs no more than one walk through the tree
			if r.tree.Get(dir) != nil {
				r.askedFor(p, dir, true)
			}
			for path := range r.tree.All(dir) {
				r.askedFor(p, path, true)
			}
		})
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
		r.handleLoan(p, m)
	case *syncproto.Bye:
		return &ByeError{m.Reason}
	case *syncproto.Unknown:
		r.log.Debug("message of a kind not known here: skipped", "peer", p.id.Short(), "kind", m.Kind)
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

// handleAskEntries announces what was asked for: what lives first, so that a peer never has neither name of what was moved.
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

// askedFor announces a path that the peer says it lacks, whatever it told before; bare tells that it has nothing there.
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
		p.theirs[a.Path] = a.Entry.Hash()
		delete(p.lacking, a.Path)
		_ = r.awaitPrefetch(a.Path, a.Entry.Content) // who needs it waits
		in := &incoming{
			path: a.Path, theirs: a.Entry, hint: a.Hint, blocks: a.Blocks, data: a.Data, below: a.Below,
			count: a.BlockCount, differ: a.Difference,
			from: []*peer{p}, acks: []ack{{to: p, seq: a.Seq}},
		}
		r.take(in)
		r.addToBatch(p, in)
	}
	return nil
}

// startDiff finds out what the peer has otherwise, unless that is under way or was done for the same roots.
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
	p.diff, p.before = syncproto.NewDiff(), r.seen
	r.send(p, p.diff.Start())
}

func (r *Replica) handleLevels(p *peer, m *syncproto.Levels) error {
	if p.diff == nil {
		return errors.New("levels that nobody asked for")
	}
	found, err := p.diff.Take(&r.tree, m)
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

// askFor asks a peer for what it was found to have otherwise, and takes what it has no more for deleted.
func (r *Replica) askFor(p *peer, found syncproto.Found) {
	for _, ask := range syncproto.Ask(withoutTops(p.toAsk(found), found.Subtrees), found.Subtrees) {
		r.send(p, ask)
	}
	for _, path := range found.Absent {
		if e := r.tree.Get(path); e.Live() && reconcile.Forgotten(path, e, p.before, p.seen, r.horizon) {
			r.take(&incoming{path: path, theirs: e, forgottenBy: p})
		}
	}
}

// withoutTops returns entries without those of subtrees, each of which comes with its own.
func withoutTops(entries, subtrees []string) []string {
	tops := make(map[string]bool, len(subtrees))
	for _, path := range subtrees {
		tops[path] = true
	}
	return slices.DeleteFunc(entries, func(path string) bool { return tops[path] })
}

// talk ends a turn of the loop towards the peers: acknowledgements, announcements, and the root when all is quiet.
func (r *Replica) talk(now time.Time) {
	r.passBarriers()
	r.spreadMembers(now)
	knowledge := sync.OnceValue(r.knowledge) // it grows with the members, and is the same for all peers
	for _, p := range r.peers {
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

// tellRoot tells a peer what the tree has come to, once it has dealt with all that was announced, if that is news.
func (r *Replica) tellRoot(p *peer, now time.Time, knowledge func() merkle.Hash) {
	if r.busy(unsettled) || p.owes() || p.diff != nil {
		return
	}
	rests := now.Sub(r.lastChange)
	if wait := r.rootRest() - rests; wait > 0 { // more may come, and a root costs the hashes of all directories on the way
		r.wakeIn(wait)
		return
	}
	r.unrooted = 0
	key := rootKey{r.tree.Root().State, merkle.Hash{1}} // an empty folder is told, too
	if !p.indirect {                                    // who has seen what goes the way of what is new
		key.knowledge = knowledge()
	}
	switch {
	case key == p.told:
		r.compareLate(p, now)
		return
	case key.state == p.told.state && rests < knowledgeDelay:
		r.wakeIn(knowledgeDelay - rests)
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

// rootRest returns how long nothing must have changed before the root is told. After many changes it is longer than a
// mount gathers files, unless somebody waits.
func (r *Replica) rootRest() time.Duration {
	if r.unrooted > rushFiles && len(r.waiters) == 0 {
		return rushRest * 3 / 2
	}
	return rootDelay
}

// rootNow tells what the tree has come to, and who has seen what.
func (r *Replica) rootNow() *syncproto.Root {
	r.writeDownSeen()
	root := r.tree.Root()
	m := &syncproto.Root{State: root.State, Content: root.Content, Members: r.known(), Horizon: r.horizon}
	m.Fit()
	return m
}

// compareLate is compareRoots after the own root was told.
func (r *Replica) compareLate(p *peer, now time.Time) {
	switch wait := r.answerIn(p, now); {
	case p.toldAt.IsZero():
	case wait > 0 && r.tree.Root().State != p.root:
		r.wakeIn(wait)
	default:
		p.toldAt = time.Time{}
		r.compareRoots(p)
	}
}

// compareRoots goes on after either root became known: equal ones mean that both have seen the same, different ones are
// looked into.
func (r *Replica) compareRoots(p *peer) {
	root := r.tree.Root().State
	if r.o.Mode == Send && p.seen.Covers(r.seen) {
		p.equal, p.compared = true, true // in all that counts
	}
	if root != p.root {
		// A peer that cannot take what it is told may have had something before the session, all the same.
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
	r.seen = r.seen.Join(p.seen)
	r.releaseSuspects()
	r.advanceHorizon()
}

// releaseSuspects lets out files that nobody else has ever heard of: with a peer whose tree is equal, that is sure.
func (r *Replica) releaseSuspects() {
	for path, h := range r.paths.holds() {
		if h.kind == heldSuspect && !h.reinstated && r.tree.Get(path) == nil {
			r.paths.setHeld(path, nil)
			r.paths.setChange(path, h.change)
			r.wakeIn(0)
		}
	}
}

// known returns what every member is known to have seen.
func (r *Replica) known() []syncproto.Known {
	out := []syncproto.Known{{Node: r.self, Seen: r.seen}}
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
	return merkle.HashBlock(merkle.AppendVector(b, 2, r.horizon))
}

// learn takes in what a peer knows of the members, and its horizon. Of nodes that are no members, or not yet, nothing is taken: they would be
// waited for, and told of, for ever.
func (r *Replica) learn(known []syncproto.Known, horizon merkle.Vector, p *peer) {
	_, met := r.members[p.id]
	for _, k := range known {
		if m, ok := r.cluster.Member(members.ID(k.Node)); k.Node != r.self && !m.Forgotten && (ok || k.Node == p.id) {
			r.members[k.Node] = r.members[k.Node].Join(k.Seen)
			r.noteStamps(k.Seen)
		}
	}
	if _, known := r.members[p.id]; !known && !r.cluster.Forgotten(members.ID(p.id)) {
		r.members[p.id] = nil
	}
	r.raiseHorizon(r.horizon.Join(horizon))
	if !met { // that there is a peer must not be forgotten
		r.writeDownSeen()
		r.commit.gathers()
	}
}

// advanceHorizon raises the horizon to what every member has seen. Who knows of no other has none: it may be a backup of before it met them that
// was restored, and what it has lost would pass for deleted. All the same, nobody is to hear of its deletions.
func (r *Replica) advanceHorizon() {
	h, alone := r.seen, true
	for id, seen := range r.members {
		if !r.isWitness(id) {
			h, alone = h.Meet(seen), false
		}
	}
	if alone {
		r.dropSeen(h)
		return
	}
	r.raiseHorizon(r.horizon.Join(h))
}

// raiseHorizon drops the tombstones that everybody has seen.
func (r *Replica) raiseHorizon(h merkle.Vector) {
	if h.Equal(r.horizon) {
		return
	}
	r.horizon = h
	r.commit.later()
	r.dropSeen(h)
}

// dropSeen drops the tombstones and the earlier versions that all who are to know of them have seen.
func (r *Replica) dropSeen(h merkle.Vector) {
	r.dropTombstones(h)
	r.dropBefore(h)
}

// dropTombstones drops what lies at or below the horizon. Whatever brings one back, such as a crash between two commits,
// must drop it again: no peer would take it, and the trees would differ for ever.
func (r *Replica) dropTombstones(horizon merkle.Vector) {
	for _, path := range r.tree.DropTombstones(horizon) {
		if rec := r.records[path]; rec != nil && rec.disk().Kind == 0 {
			delete(r.records, path)
		}
		r.paths.mark(path, dirty)
		r.commit.later()
	}
}
