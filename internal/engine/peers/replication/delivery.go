package replication

import (
	"context"
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file tells the catalog which of this node's changes are stored on another machine. The others are undelivered.
// That costs nothing while a peer promises to store its whole tree (answer.go). Otherwise a search in the background
// asks the peers about each file.

// After a search, the next one waits deliveryShare times as long as the search has worked.
const deliveryShare = 20

// The limits of the pause between searches, which doubles while the peers report nothing.
const (
	shortestDeliveryDelay = shortfallInterval / 4
	longestDeliveryDelay  = 10 * time.Minute
)

// delivery is the state of the background searches for this node's changes that no other machine stores.
type delivery struct {
	asked    map[*session.Peer]peerState // the state of each peer when the last search began
	running  bool
	arriving bool      // the last search has found files that a peer is about to fetch
	news     time.Time // when a peerState last changed
	again    time.Time // when the search is repeated even if nothing has changed
	next     time.Time
}

// A peerState has the facts about a peer that decide which of this node's changes it stores. When they change, the
// search for changes that no other machine stores is repeated.
type peerState struct {
	knows merkle.Stamp
	// root is the peer's root hash. It shows the arrival of a conflict copy, which has no new stamp.
	root      merkle.Hash
	shortfall syncproto.Shortfall
	// own is what this node has told the peer that it lacks. It changes when this node frees a file of which a peer has
	// proved its copy.
	own syncproto.Shortfall
}

func (s peerState) equal(o peerState) bool {
	return s.knows == o.knows && s.root == o.root && s.shortfall.Equal(o.shortfall) && s.own.Equal(o.own)
}

// StoresTree reports whether a peer has promised to store all that it acknowledges, and is neither lazy nor a witness.
// The encrypted store cannot be asked, and is assumed to store everything.
func (t *Tracker) StoresTree(p *session.Peer) bool {
	r := t.receipts[p]
	return t.isKeeper(p) && (p.IsStore || r != nil && r.complete)
}

func (t *Tracker) stateOf(p *session.Peer) peerState {
	knows := p.Had
	if !p.SendOnly { // a send-only peer's vector also covers the changes that it has discarded
		knows = max(knows, p.Seen.Of(t.self))
	}
	return peerState{knows, p.Root, t.shortfalls.received[p], t.shortfalls.sent[p]}
}

// CountUndelivered updates the catalog's count of this node's changes that no other machine stores. If the peers have
// to be asked, it starts a search in the background, which ends with ctx.
func (t *Tracker) CountUndelivered(ctx context.Context, now time.Time) {
	defer t.catalog.SaveUndelivered(now)
	d, due, whole := &t.delivery, false, merkle.Stamp(0)
	for id, seen := range t.sessions.SeenByMembers() {
		p := t.peers[id]
		if p != nil {
			t.catalog.NoteHolder(id)
		}
		switch {
		case t.sessions.IsStore(id):
			whole = max(whole, seen.Of(t.self))
		case p == nil || t.sessions.IsWitness(id):
		case t.StoresTree(p):
			whole = max(whole, t.stateOf(p).knows)
		case t.catalog.Undelivered() > 0 || t.LeavesOut(p) || t.UnsentAt(p) > 0:
			if !d.asked[p].equal(t.stateOf(p)) {
				due, d.news, d.again = true, now, now
			}
			due = due || d.arriving && t.shortfalls.received[p].Blocked == "" // a peer does not report each download
		}
	}
	t.catalog.NoteStored(whole)
	switch last := t.catalog.Known(); {
	case !due || whole >= last || d.running || !t.catalog.Scanned():
	case now.Before(d.next):
		t.loop.WakeIn(d.next.Sub(now))
	case now.Before(d.again):
		t.loop.WakeIn(d.again.Sub(now))
	default:
		d.again = now.Add(min(max(now.Sub(d.news), firstDelay), longestDeliveryDelay))
		s := &soleSearch{Tracker: t, node: t.self, failed: make(map[*session.Peer]bool)}
		s.begin()
		d.running, d.asked = true, make(map[*session.Peer]peerState)
		for _, p := range s.others {
			d.asked[p] = t.stateOf(p)
		}
		t.loop.Go(func() {
			switch {
			case s.getPromise(ctx, last):
			case s.anyAnswers():
				s.findLeftOut(ctx, last)
			default: // no peer has answered, as while a returning peer scans its folder
				t.loop.Post(func() { d.next = time.Now().Add(shortestDeliveryDelay) })
			}
			t.loop.Post(func() { d.running = false })
		})
	}
}

// getPromise asks the peers whether they store all that they acknowledge. It reports whether one of them does, and has
// this node's changes up to the stamp last.
func (s *soleSearch) getPromise(ctx context.Context, last merkle.Stamp) bool {
	return slices.ContainsFunc(s.others, func(p *session.Peer) (covers bool) {
		limited, cancel := context.WithTimeout(ctx, soleTimeout)
		defer cancel()
		_, err := s.confirm(limited, p, nil)
		s.failed[p] = err != nil
		return s.loop.Do(ctx, func() { covers = s.StoresTree(p) && s.stateOf(p).knows >= last }) == nil && covers
	})
}

// anyAnswers reports whether some peer has not failed to answer so far. If all have, a search would learn nothing.
func (s *soleSearch) anyAnswers() bool {
	return slices.ContainsFunc(s.others, func(p *session.Peer) bool { return !s.failed[p] })
}

// findLeftOut tells the catalog which changes of this node, up to the stamp last, no peer stores. A file that a peer
// once stored is counted again only if all members that may have it deny that.
func (s *soleSearch) findLeftOut(ctx context.Context, last merkle.Stamp) {
	var left []File
	var part merkle.Listing
	var work time.Duration
	arriving := false
	has := func(a Answer) bool {
		arriving = arriving || a.Knows && a.why == syncproto.LackMissing
		return a.Knows && hasContent(a.why)
	}
	for more := true; more; {
		var files []File
		var err error
		begun := time.Now()
		more, err = s.catalog.ListPage(ctx, &part, pageSize, func(path string, e *merkle.Entry) {
			if s.catalog.IsOwnChange(path, e) && e.Live() && e.Version.Stamp <= last && s.mayBeOnlyHere(path, e) {
				files = append(files, File{path, e})
			}
		})
		if err != nil {
			return
		}
		for _, some := range perQuery(files) {
			for _, p := range s.others {
				some = s.without(ctx, p, some, has)
			}
			left = append(left, some...)
		}
		if more {
			work += time.Since(begun)
		}
	}
	s.loop.Post(func() {
		entries := make(map[string]*merkle.Entry)
		for _, f := range left {
			if merkle.SameEntry(s.tree.Get(f.Path), f.Entry) && s.mayBeOnlyHere(f.Path, f.Entry) {
				entries[f.Path] = f.Entry
			}
		}
		s.catalog.NoteStoredExcept(last, entries)
		s.delivery.arriving = arriving
		s.delivery.next = time.Now().Add(max(shortestDeliveryDelay, deliveryShare*work))
	})
}

func (s *soleSearch) mayBeOnlyHere(path string, e *merkle.Entry) bool {
	if s.catalog.IsUndelivered(path, e) {
		return s.Lack(path, e) != syncproto.LackNotDownloaded && s.Lack(path, e) != syncproto.LackUnselected
	}
	return s.isCandidate(path, e) && !s.unaskedMayKeep()
}

// unaskedMayKeep reports whether a member that may have confirmed a copy earlier is disconnected, or has failed to
// answer.
func (s *soleSearch) unaskedMayKeep() bool {
	if slices.ContainsFunc(s.others, func(p *session.Peer) bool { return s.failed[p] }) {
		return true
	}
	for id := range s.sessions.SeenByMembers() {
		isAsked := id == s.self || slices.ContainsFunc(s.others, func(p *session.Peer) bool { return p.ID == id })
		mayKeep := !s.sessions.IsWitness(id) && !s.sessions.IsStore(id) && s.catalog.MayHold(id)
		if mayKeep && !isAsked {
			return true
		}
	}
	return false
}
