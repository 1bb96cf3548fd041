// Package barriers makes sure that a node that gets a lock also gets the newest versions under it.
//
// A lock holder leaves behind a vector of what it has seen. If the next holder has not seen all of that, it sends each
// peer a barrier: a request to answer when the peer has announced all its versions. Announcements arrive in order, so
// the new holder then knows every version that the peer had. It does not wait long for a silent peer: that peer's
// versions are reconciled later, like any others.
//
// A barrier also serves to find out whether a peer still answers.
package barriers

import (
	"errors"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/locking"
	"resonate/merkle"
	"resonate/syncproto"
)

const (
	AnswerTime  = 3 * time.Second  // how long a barrier waits for peers; for a persistent one, how long they may be silent
	ContentTime = time.Minute      // the same, for a peer that has said that it is still receiving versions
	askAgain    = 10 * time.Second // the interval at which a persistent barrier is repeated: a peer may drop one
)

// A Host is what a Set needs of its replica.
type Host interface {
	// Send sends a message at once.
	Send(to *session.Peer, m syncproto.Message)
	// SendPassed answers a peer's barrier, behind the queued announcements that it asks for.
	SendPassed(to *session.Peer, asks *syncproto.Barrier)
	// StartDiff starts to compare a peer's tree with this node's.
	StartDiff(p *session.Peer)
	// Expect is called when a barrier begins: versions may arrive soon.
	Expect()
	// ToRelay returns the paths in the scope of a peer's barrier whose incoming versions that peer may hear of only
	// through this node.
	ToRelay(to *session.Peer, m *syncproto.Barrier) []string
	// Relays reports whether such a version is still on its way in, and arrives by itself.
	Relays(to *session.Peer, path string) bool
	// HasUnpublished reports whether new entries at or below a path, which were there at a time, are not published yet.
	HasUnpublished(path string, at time.Time) bool
}

// A Set has the open barriers of one replica, and those of its peers that it has yet to answer. It belongs to the
// replica's loop.
type Set struct {
	self    merkle.NodeID
	catalog *catalog.Catalog
	loop    *loop.Loop
	peers   map[merkle.NodeID]*session.Peer
	host    Host

	open    map[uint64]*Barrier // by ID
	lastID  uint64
	replies []*reply
	owed    merkle.Vector // what earlier lock holders left: a node with the newest versions has seen it
}

// New returns an empty Set. peers are the current sessions, and stay up to date.
func New(self merkle.NodeID, cat *catalog.Catalog, l *loop.Loop, peers map[merkle.NodeID]*session.Peer, host Host) *Set {
	return &Set{self: self, catalog: cat, loop: l, peers: peers, host: host, open: make(map[uint64]*Barrier)}
}

// except returns the sessions with all nodes but some.
func (bs *Set) except(nodes ...merkle.NodeID) []*session.Peer {
	return slices.DeleteFunc(slices.Collect(maps.Values(bs.peers)), func(p *session.Peer) bool { return slices.Contains(nodes, p.ID) })
}

// NewID returns the number for a new barrier.
func (bs *Set) NewID() uint64 {
	bs.lastID++
	return bs.lastID
}

// Len returns how many barriers of this node are open.
func (bs *Set) Len() int { return len(bs.open) }

// Owed returns what earlier lock holders had seen.
func (bs *Set) Owed() merkle.Vector { return bs.owed }

// Owe adds to what Owed returns.
func (bs *Set) Owe(v merkle.Vector) { bs.owed = bs.owed.Join(v) }

// Probe begins a barrier that does not wait for absent peers. It returns nil if there is nobody to wait for.
func (bs *Set) Probe(peers ...*session.Peer) *Barrier {
	return bs.begin(Barrier{hasty: true}, peers...)
}

// AskLost begins a barrier for a node that has lost the lock of a scope, which it held with token.
func (bs *Set) AskLost(about locking.Scope, token merkle.Token, peers ...*session.Peer) *Barrier {
	return bs.begin(Barrier{about: about, lost: token}, peers...)
}

// ID returns the number of b. A later barrier has a higher one.
func (b *Barrier) ID() uint64 { return b.id }

// Answered returns the peers that have answered b so far. b may be nil.
func (b *Barrier) Answered() []merkle.NodeID {
	if b == nil {
		return nil
	}
	return b.answered
}

// LostLater reports whether a peer has answered AskLost that it has lost the same lock later.
func (b *Barrier) LostLater() bool { return b.later }

// FencedWithin reports whether b was begun less than d ago, for a lock whose last holder did not release it. b may be
// nil.
func (b *Barrier) FencedWithin(d time.Duration) bool {
	return b != nil && b.fence && time.Since(b.since) < d
}

// TakeAnswer handles a peer's answer to a barrier of this node.
func (bs *Set) TakeAnswer(p *session.Peer, m *syncproto.Barrier) {
	b := bs.open[m.ID]
	switch {
	case b == nil || !b.silent[p]:
	case m.Comes && b.persistent:
		b.until = time.Now().Add(ContentTime)
	case m.Comes:
		b.until = b.since.Add(ContentTime)
	default:
		b.answered, b.later = append(b.answered, p.ID), b.later || m.Later
		delete(b.silent, p)
	}
}

// A Barrier has passed when every peer has said that it has announced all that it knew when the barrier began.
type Barrier struct {
	id       uint64
	silent   map[*session.Peer]bool // the peers that have not answered; true: it was asked
	answered []merkle.NodeID        // the peers that have answered
	since    time.Time
	until    time.Time
	// Peers also wait for versions that they are receiving in this scope, since this node may hear of those through
	// them alone. Zero: no scope.
	about locking.Scope
	only  bool            // the versions outside about are not needed
	asked []merkle.NodeID // the nodes already asked, which peers skip; nil: peers do not forward it
	hasty bool            // a change waits for it, so it does not wait for absent peers

	lowPriority bool      // see syncproto.Barrier
	newEntries  bool      // see syncproto.Barrier
	persistent  bool      // see Persist
	repeated    time.Time // when the peers were last asked again

	fence  bool         // the connections to peers that do not answer are closed: see syncproto.Barrier
	passOn bool         // and the peers are asked to do the same
	lost   merkle.Token // of the lock that this node has lost: see AskLost
	later  bool         // a peer has lost the same lock later
}

// Passed reports whether b waits for no peer any more, because all have answered or were given up. nil has passed.
func (b *Barrier) Passed() bool { return b == nil || len(b.silent) == 0 }

// Persist makes b wait for a peer as long as bytes come from it, however much it has to announce first. That is for a
// lock that a user or a program has asked for. A change does not wait so long: it is reconciled later. b may be nil.
func (b *Barrier) Persist() {
	if b != nil && !b.persistent {
		b.persistent, b.repeated = true, time.Now()
	}
}

// AfterGrant asks every peer to announce all that it has, and what it is receiving in about. It returns nil if this
// node already has the version that the last lock holder left. If that holder has left nothing and mounted is true,
// the sessions with absent peers are closed. With only, the peers need announce nothing outside about.
func (bs *Set) AfterGrant(g *locking.Grant, about locking.Scope, only, mounted bool) *Barrier {
	missing := g.Unknown
	for _, l := range g.Left {
		v, err := merkle.DecodeVector([]byte(l.Version))
		missing = missing || err != nil || !bs.catalog.Seen().Covers(v)
		bs.owed = bs.owed.Join(v)
	}
	if !missing {
		return nil
	}
	fence := g.Unknown && mounted
	return bs.askOn(Barrier{about: about, only: only, fence: fence, passOn: fence}, nil)
}

// askOn is AskAll for the peers that are not in asked. They ask their own peers in turn: the last lock holder may be
// connected to only one of them.
func (bs *Set) askOn(b Barrier, asked []merkle.NodeID) *Barrier {
	asked = append(slices.Clone(asked), bs.self)
	peers := bs.except(asked...)
	for _, p := range peers {
		asked = append(asked, p.ID)
	}
	if len(asked) > syncproto.MaxAsked {
		asked = nil
	}
	b.asked, b.hasty = asked, true
	return bs.begin(b, peers...)
}

// AskBehindAll begins a persistent barrier that one peer answers when it has announced all that it has, at its usual
// pace. It returns nil if the peer has nothing.
func (bs *Set) AskBehindAll(p *session.Peer) *Barrier {
	b := bs.begin(Barrier{lowPriority: true}, p)
	b.Persist()
	return b
}

// AskAll asks every peer to announce all that it has, and what it is receiving in about. It returns nil if there are no
// peers.
func (bs *Set) AskAll(about locking.Scope) *Barrier {
	return bs.begin(Barrier{about: about}, bs.except()...)
}

// begin starts the barrier b with the given peers.
func (bs *Set) begin(b Barrier, peers ...*session.Peer) *Barrier {
	now := time.Now()
	peers = slices.DeleteFunc(peers, hasNothing)
	peers = slices.DeleteFunc(peers, func(p *session.Peer) bool { return b.hasty && p.Silence.Absent(now) && b.giveUp(bs, p, now) })
	if len(peers) == 0 {
		return nil
	}
	bs.host.Expect()
	b.id, b.silent, b.since, b.until = bs.NewID(), make(map[*session.Peer]bool), now, now.Add(AnswerTime)
	bs.open[b.id] = &b
	for _, p := range peers {
		if p.Indirect && !p.Compared { // the comparison does not start by itself
			bs.host.StartDiff(p)
		}
		if b.silent[p] = false; p.Comparing() {
			p.Silence.Asked(now)
		}
	}
	bs.askCompared(&b)
	bs.loop.WakeIn(ProbeAfter) // Expire finds out when it ends
	return &b
}

// hasNothing reports whether a peer is not compared, has no files and takes none. A witness stays so.
func hasNothing(p *session.Peer) bool { return !p.Compared && p.SendOnly && p.Root.IsZero() }

// errSilent ends the session with a peer that may have lost a lock.
var errSilent = errors.New("it does not respond, and may have lost a lock")

// giveUp notes that b does not wait for a peer any more. It returns true.
func (b *Barrier) giveUp(bs *Set, p *session.Peer, now time.Time) bool {
	if b.fence && p.Silence.Absent(now) && bs.peers[p.ID] == p {
		p.Close(errSilent)
	}
	return true
}

// askCompared sends b to each unasked peer whose tree has been compared with this node's. It must not ask earlier: a
// peer does not announce by itself what it had before the session.
func (bs *Set) askCompared(b *Barrier) {
	for p, asked := range b.silent {
		if !asked && p.Compared {
			b.silent[p] = true
			p.Silence.Asked(time.Now())
			bs.host.Send(p, &syncproto.Barrier{
				ID: b.id, Path: b.about.Path, Below: b.about.Kind == locking.Tree, Asked: b.asked, Fence: b.passOn, Lost: b.lost,
				Only: b.only, LowPriority: b.lowPriority, NewEntries: b.newEntries,
			})
		}
	}
}

// Expire stops waiting for peers that have gone or take too long.
func (bs *Set) Expire(now time.Time) {
	for id, b := range bs.open {
		if b.persistent {
			b.prolong(now)
		}
		for p := range b.silent {
			if bs.peers[p.ID] != p || !now.Before(b.until) || b.hasty && p.Silence.Absent(now) {
				b.giveUp(bs, p, now)
				delete(b.silent, p)
			} else if b.hasty {
				bs.watchSilence(p, now)
			}
		}
		bs.askCompared(b)
		if b.Passed() {
			delete(bs.open, id)
		} else {
			bs.loop.WakeIn(min(b.until.Sub(now), askAgain))
		}
	}
}

// prolong moves the end of a persistent barrier behind the last byte from its peers, and has them asked again in time.
func (b *Barrier) prolong(now time.Time) {
	again := now.Sub(b.repeated) >= askAgain
	for p := range b.silent {
		if until := p.Silence.Heard().Add(AnswerTime); until.After(b.until) {
			b.until = until
		}
		if again {
			b.silent[p], b.repeated = false, now
		}
	}
}

// watchSilence makes the loop check again when p counts as absent. If p is late, the other peers are sent a barrier
// that they forward to p. So all nodes find out at the same time, and not one after the other.
func (bs *Set) watchSilence(p *session.Peer, now time.Time) {
	s := &p.Silence
	bs.loop.WakeIn(s.Left(now))
	if !s.Waiting() || s.Shared || len(bs.peers) > syncproto.MaxAsked {
		return
	}
	if early := ProbeAfter + 2*p.Link.RTT() - (session.SilentTime - s.Left(now)); early > 0 {
		bs.loop.WakeIn(early)
		return
	}
	s.Shared = true
	others := slices.DeleteFunc(slices.Collect(maps.Keys(bs.peers)), func(id merkle.NodeID) bool { return id == p.ID })
	ask := &syncproto.Barrier{ID: bs.NewID(), Asked: append(slices.Clone(others), bs.self)}
	for _, id := range others {
		bs.host.Send(bs.peers[id], ask)
	}
}
