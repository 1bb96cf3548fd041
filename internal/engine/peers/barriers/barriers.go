// Package barriers makes sure that a node that gets a lock also gets the newest versions under it.
//
// A lock holder leaves behind a vector of what it has seen. If the next holder has not seen all of that, it sends each
// peer a barrier: a request to answer when the peer has announced all its versions. Announcements arrive in order, so
// the new holder then knows every version that the peer had.
//
// A Barrier is open until each of its peers has answered, has disconnected, or has timed out. It has then passed. The
// versions of a peer that timed out are reconciled later, like any others. A peer is asked only after the trees have
// been compared, and may extend the timeout by replying that its answer is coming (answer.go).
//
// A barrier also serves to find out whether a peer still answers (probe.go).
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
	// AnswerTime is how long a barrier waits for its peers' answers. If Persist was called on the barrier, it is
	// instead how long the peers may send nothing at all.
	AnswerTime = 3 * time.Second
	// ContentTime is how long a barrier waits once a peer has said that its answer will follow, because that peer is
	// still receiving versions.
	ContentTime = time.Minute
	// askAgain is the interval at which a barrier without a fixed timeout (see Persist) is sent again, because a busy
	// peer may drop one.
	askAgain = 10 * time.Second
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
	// Relays reports whether this node is still receiving a version of path that it has to pass on to the peer to, and
	// whether that version will arrive without a user's help.
	Relays(to *session.Peer, path string) bool
	// HasUnpublished reports whether new entries at or below path, which already existed at the time at, are not
	// published yet.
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
	owed    merkle.Vector // what earlier lock holders had seen, and this node has to catch up with
}

// New returns an empty Set. peers are the current sessions, and stay up to date.
func New(self merkle.NodeID, cat *catalog.Catalog, l *loop.Loop, peers map[merkle.NodeID]*session.Peer, host Host) *Set {
	return &Set{self: self, catalog: cat, loop: l, peers: peers, host: host, open: make(map[uint64]*Barrier)}
}

// except returns the sessions with all peers but the given nodes.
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

// Owed returns the vector of the changes that the earlier holders of this node's locks had seen. This node has to catch
// up with them.
func (bs *Set) Owed() merkle.Vector { return bs.owed }

// Owe records that this node has to catch up with the changes in v, like with those that earlier lock holders had seen.
func (bs *Set) Owe(v merkle.Vector) { bs.owed = bs.owed.Join(v) }

// Probe begins a barrier that finds out whether peers still answer. It stops waiting for a peer that has been silent
// for session.SilentTime. It returns nil if there is nobody to wait for.
func (bs *Set) Probe(peers ...*session.Peer) *Barrier {
	return bs.begin(Barrier{skipAbsent: true}, peers...)
}

// AskLost begins a barrier after this node has lost the lock of a scope, which it held with token. The answers say
// whether a peer has lost the same lock later: see LostLater.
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

// FencedWithin reports whether b was begun less than d ago, and disconnects silent peers because the last holder of its
// lock may have vanished without releasing it. b may be nil.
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
	silent   map[*session.Peer]bool // the peers that have not answered; the value is whether it was asked
	answered []merkle.NodeID        // the peers that have answered
	since    time.Time
	until    time.Time
	// about is a scope in which the peers first wait for the versions that they are still receiving, because this node
	// may hear of those only through them. It is zero if there is no such scope.
	about      locking.Scope
	only       bool            // the versions outside about are not needed
	asked      []merkle.NodeID // the nodes already asked, which peers skip; nil: peers do not forward it
	skipAbsent bool            // absent peers are not waited for, because a change waits for the barrier

	// lowPriority lets the peers send the announcements ahead of the answer at their usual pace.
	lowPriority bool
	// newEntries asks the peers to publish their new entries in the scope before they answer.
	newEntries bool
	// persistent makes the barrier wait for as long as bytes come from its peers: see Persist.
	persistent bool
	repeated   time.Time // when the peers were last asked again

	fence bool // the connections to peers that do not answer are closed: see syncproto.Barrier
	// passOn asks the peers to disconnect their own silent peers too.
	passOn bool
	lost   merkle.Token // the token of the lock that this node has lost: see AskLost
	later  bool         // a peer has lost the same lock later
}

// Passed reports whether b waits for no peer any more, because all have answered or were given up. nil has passed.
func (b *Barrier) Passed() bool { return b == nil || len(b.silent) == 0 }

// Persist makes b wait for a peer as long as bytes come from it, however much it has to announce first. That is meant
// for a lock that a user or a program has asked for. An ordinary change does not wait that long, because it can be
// reconciled later. b may be nil.
func (b *Barrier) Persist() {
	if b != nil && !b.persistent {
		b.persistent, b.repeated = true, time.Now()
	}
}

// AfterGrant begins the barrier that follows the grant of a lock. It asks every peer to announce all that it has, and
// what it is receiving in about. With only, the peers need announce nothing outside about. It returns nil if this node
// has already seen what the earlier holders left.
//
// If it is unknown what the last holder left, and mounted is true, the sessions with absent peers are closed, because
// one of them may be that holder.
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
	return bs.askAndForward(Barrier{about: about, only: only, fence: fence, passOn: fence}, nil)
}

// askAndForward begins b for the peers that are not in asked. They forward it to their own peers, because the last lock
// holder may be connected to only one of them.
func (bs *Set) askAndForward(b Barrier, asked []merkle.NodeID) *Barrier {
	asked = append(slices.Clone(asked), bs.self)
	peers := bs.except(asked...)
	for _, p := range peers {
		asked = append(asked, p.ID)
	}
	if len(asked) > syncproto.MaxAsked {
		asked = nil
	}
	b.asked, b.skipAbsent = asked, true
	return bs.begin(b, peers...)
}

// AskBehindAll begins a barrier without a fixed timeout (see Persist), which one peer answers when it has announced all
// that it has, at its usual pace. It returns nil if the peer has nothing.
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

// begin starts the barrier b with the given peers. It returns nil if there is no peer to wait for.
func (bs *Set) begin(b Barrier, peers ...*session.Peer) *Barrier {
	now := time.Now()
	peers = slices.DeleteFunc(peers, hasNothing)
	peers = slices.DeleteFunc(peers, func(p *session.Peer) bool { return b.skipAbsent && p.Silence.Absent(now) && b.giveUp(bs, p, now) })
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
	bs.loop.WakeIn(ProbeAfter) // Expire then schedules the timeout
	return &b
}

// hasNothing reports whether a peer is send-only, has no files, and is not compared. That is the permanent state of a
// witness, for which no barrier waits.
func hasNothing(p *session.Peer) bool { return !p.Compared && p.SendOnly && p.Root.IsZero() }

// errSilent ends the session with a peer that may have lost a lock.
var errSilent = errors.New("it does not respond, and may have lost a lock")

// giveUp is called when b stops waiting for p. If b has to cut off a vanished lock holder (b.fence), and p has long
// been silent, it closes the session with p. It always returns true.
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

// Expire makes the open barriers stop waiting for peers that have gone or take too long. It also sends the requests
// that are due, and drops the barriers that have passed.
func (bs *Set) Expire(now time.Time) {
	for id, b := range bs.open {
		if b.persistent {
			b.prolong(now)
		}
		for p := range b.silent {
			if bs.peers[p.ID] != p || !now.Before(b.until) || b.skipAbsent && p.Silence.Absent(now) {
				b.giveUp(bs, p, now)
				delete(b.silent, p)
			} else if b.skipAbsent {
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

// prolong moves the timeout of b to AnswerTime after the last byte from the peers that have yet to answer. Every
// askAgain, it marks those peers as not asked, so that the request is repeated.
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

// watchSilence wakes the loop at the time when p would count as absent. If the answer of p is late, it also sends the
// other peers a barrier that they forward to p. So all nodes detect the absence at the same time, instead of each
// waiting in turn.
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
