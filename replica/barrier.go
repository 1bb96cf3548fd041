package replica

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"resonate/folder"
	"resonate/locking"
	"resonate/merkle"
	"resonate/replica/internal/loop"
	"resonate/syncproto"
)

// A lock brings the newest version. The lock holder leaves behind a vector of what it has seen. If the next holder has
// not seen all of that, it asks each peer to say when it has announced all that it has agreed. Announcements arrive in
// order, so the new holder then knows every version that the peer had. It does not wait long for a silent peer: that
// peer's versions are reconciled later, like any others.

const (
	newestTime  = 3 * time.Second // how long a barrier waits for peers
	contentTime = time.Minute     // how long a new lock holder waits for their versions to arrive
	maxBarriers = 256             // unanswered barriers per peer
	awaitStep   = loop.PollInterval
)

// knowing is the loop's state of barriers.
type knowing struct {
	barriers    map[uint64]*barrier
	lastBarrier uint64     // the last one's ID
	passing     []*passing // peers' barriers that await an answer
	lingered    settling
	owed        merkle.Vector // what earlier lock holders left: a node with the newest versions has seen it
}

// A barrier is passed when every peer has said that it has announced all that it knew when the barrier began.
type barrier struct {
	id       uint64
	silent   map[*peer]bool  // the peers that have not answered; true: it was asked
	answered []merkle.NodeID // the peers that have answered
	since    time.Time
	until    time.Time
	// Peers also wait for versions that they are receiving in this scope, since this node may hear of those through
	// them alone. Zero: no scope.
	about locking.Scope
	asked []merkle.NodeID // the nodes already asked, which peers skip; nil: peers do not ask on
	hasty bool            // a change waits for it, so it does not wait for absent peers

	fence  bool         // the connections to peers that do not answer are closed: see syncproto.Barrier
	passOn bool         // and the peers are asked to do the same
	lost   merkle.Token // of a lost section that asks
	later  bool         // a peer has lost the same lock later
}

func (b *barrier) passed() bool { return b == nil || len(b.silent) == 0 }

// startBarrier asks every peer to announce all that it has, and what it is receiving in about. It returns nil if this
// node already has the version that the last lock holder left.
func (r *Replica) startBarrier(g *locking.Grant, about locking.Scope) *barrier {
	r.dropLostHolds() // each new grant comes by here
	missing := g.Unknown
	for _, l := range g.Left {
		v, err := merkle.DecodeVector([]byte(l.Version))
		missing = missing || err != nil || !r.catalog.Seen().Covers(v)
		r.owed = r.owed.Join(v)
	}
	if !missing {
		return nil
	}
	fence := g.Unknown && r.inMount.Load() != nil
	return r.askOn(barrier{about: about, fence: fence, passOn: fence}, nil)
}

// askOn is askAll for the peers that are not in asked. They ask their own peers in turn: the last lock holder may be
// connected to only one of them.
func (r *Replica) askOn(b barrier, asked []merkle.NodeID) *barrier {
	asked = append(slices.Clone(asked), r.self)
	var peers []*peer
	for id, p := range r.peers {
		if !slices.Contains(asked, id) {
			peers = append(peers, p)
		}
	}
	for _, p := range peers {
		asked = append(asked, p.id)
	}
	if len(asked) > syncproto.MaxAsked {
		asked = nil
	}
	b.asked, b.hasty = asked, true
	return r.beginBarrier(b, peers...)
}

// askAll asks every peer to announce all that it has, and what it is receiving in about. It returns nil if there are no
// peers.
func (r *Replica) askAll(about locking.Scope) *barrier {
	return r.beginBarrier(barrier{about: about}, slices.Collect(maps.Values(r.peers))...)
}

// beginBarrier starts the barrier b with the given peers.
func (r *Replica) beginBarrier(b barrier, peers ...*peer) *barrier {
	now := time.Now()
	peers = slices.DeleteFunc(peers, func(p *peer) bool { return b.hasty && p.silence.absent(now) && b.giveUp(r, p, now) })
	if len(peers) == 0 {
		return nil
	}
	r.countLockRequests(0)
	r.lastBarrier++
	b.id, b.silent, b.since, b.until = r.lastBarrier, make(map[*peer]bool), now, now.Add(newestTime)
	if r.barriers == nil {
		r.barriers = make(map[uint64]*barrier)
	}
	r.barriers[b.id] = &b
	for _, p := range peers {
		if b.silent[p] = false; p.indirect && !p.compared {
			r.startDiff(p)
		}
		if p.diff != nil {
			p.silence.asked(now)
		}
	}
	r.askCompared(&b)
	r.loop.WakeIn(probeAfter) // tendBarriers finds out when it ends
	return &b
}

// errSilent ends the session with a peer that may have lost a lock.
var errSilent = errors.New("it does not answer, and may have lost a lock")

// giveUp notes that b does not wait for a peer any more. It returns true.
func (b *barrier) giveUp(r *Replica, p *peer, now time.Time) bool {
	if b.fence && p.silence.absent(now) && r.peers[p.id] == p {
		p.cancel(errSilent)
	}
	return true
}

// askCompared sends b to each unasked peer whose tree has been compared with this node's. It must not ask earlier: a
// peer does not announce by itself what it had before the session.
func (r *Replica) askCompared(b *barrier) {
	for p, asked := range b.silent {
		if !asked && p.compared {
			b.silent[p] = true
			p.silence.asked(time.Now())
			r.send(p, &syncproto.Barrier{
				ID: b.id, Path: b.about.Path, Below: b.about.Kind == locking.Tree, Asked: b.asked, Fence: b.passOn, Lost: b.lost,
			})
		}
	}
}

// handleBarrier answers a peer's barrier, or takes in the peer's answer to one.
func (r *Replica) handleBarrier(p *peer, m *syncproto.Barrier) {
	b := r.barriers[m.ID]
	switch {
	case !m.Passed && !m.Comes:
		r.answerBarrier(p, m)
	case b == nil || !b.silent[p]:
	case m.Comes:
		b.until = b.since.Add(contentTime)
	default:
		b.answered, b.later = append(b.answered, p.id), b.later || m.Later
		delete(b.silent, p)
	}
}

// A passing is a peer's barrier that awaits its answer. This node answers when its other peers have announced
// everything, and their versions of paths have arrived.
type passing struct {
	to    *peer
	asks  *syncproto.Barrier
	on    *barrier // the barrier for the other peers; nil: it has passed
	fence *barrier // the one that finds the absent peers
	paths []string
}

// answerBarrier answers p's barrier: at once, or when the versions that other peers announced are in place here.
func (r *Replica) answerBarrier(p *peer, m *syncproto.Barrier) {
	r.tellPuts() // the peer counts on having heard of all
	if r.fences.hasLostLater(m) {
		r.send(p, &syncproto.Barrier{ID: m.ID, Passed: true, Later: true})
		return
	}
	a := &passing{to: p, asks: m}
	if m.Fence && len(r.passing) < maxBarriers {
		others := slices.DeleteFunc(slices.Collect(maps.Values(r.peers)), func(o *peer) bool { return o == p })
		a.fence = r.beginBarrier(barrier{hasty: true, fence: true}, others...)
	}
	if len(m.Asked) > 0 && len(r.passing) < maxBarriers {
		about := locking.Scope{Kind: locking.OnePath, Path: m.Path}
		if m.Below {
			about.Kind = locking.Tree
		}
		a.on = r.askOn(barrier{about: about, passOn: m.Fence}, m.Asked)
	}
	if a.on == nil {
		a.on, a.fence = a.fence, nil
	}
	if a.on == nil {
		a.paths = r.pathsToRelay(a)
	}
	if a.on == nil && len(a.paths) == 0 || len(r.passing) >= maxBarriers {
		p.tellPassed(m.ID)
		return
	}
	r.passing = append(r.passing, a)
	r.send(p, &syncproto.Barrier{ID: m.ID, Comes: true})
}

// pathsToRelay returns the paths in a's scope with an incoming version that the asker may hear of only through this
// node.
func (r *Replica) pathsToRelay(a *passing) (paths []string) {
	if in := r.carrier(a.asks.Path); in != nil && r.toldByOthers(a.to, in.path) {
		paths = []string{in.path}
	}
	if !a.asks.Below {
		if r.toldByOthers(a.to, a.asks.Path) {
			paths = append(paths, a.asks.Path)
		}
		return paths
	}
	covers := folder.Below(a.asks.Path)
	for path := range r.paths.with(inbound) {
		if covers(path) && r.toldByOthers(a.to, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// toldByOthers tells whether path has an incoming version that only peers other than p have announced.
func (r *Replica) toldByOthers(p *peer, path string) bool {
	return slices.ContainsFunc(r.at(path).incoming, func(in *incoming) bool {
		return len(in.from) > 0 && !slices.Contains(in.from, p) || in.bundle != nil && !slices.Contains(in.bundle.from, p)
	})
}

// comesNow tells whether the incoming version at path arrives by itself. A version that waits for anything else may be
// waiting for the asker's own lock.
func (r *Replica) comesNow(path string) bool {
	p := r.at(path)
	in := p.first()
	return in != nil && (in.fetching || in.packed() || in.detour || p.is(beingRead)) && !p.is(changedHere|onHold|unsteady)
}

// passBarriers answers the peers' barriers that wait for nothing any more. It runs at the end of a turn.
func (r *Replica) passBarriers() {
	r.passing = slices.DeleteFunc(r.passing, func(a *passing) bool {
		if !a.on.passed() || !a.fence.passed() {
			return r.peers[a.to.id] != a.to
		}
		if a.on != nil {
			a.on, a.paths = nil, r.pathsToRelay(a)
		}
		for len(a.paths) > 0 && !(r.toldByOthers(a.to, a.paths[0]) && r.comesNow(a.paths[0])) {
			a.paths = a.paths[1:]
		}
		if len(a.paths) == 0 {
			a.to.tellPassed(a.asks.ID)
		}
		return len(a.paths) == 0 || r.peers[a.to.id] != a.to
	})
}

// tendBarriers stops waiting for peers that have gone or take too long.
func (r *Replica) tendBarriers(now time.Time) {
	for id, b := range r.barriers {
		for p := range b.silent {
			if r.peers[p.id] != p || !now.Before(b.until) || b.hasty && p.silence.absent(now) {
				b.giveUp(r, p, now)
				delete(b.silent, p)
			} else if b.hasty {
				p.watchSilence(r, now)
			}
		}
		r.askCompared(b)
		if b.passed() {
			delete(r.barriers, id)
		} else {
			r.loop.WakeIn(b.until.Sub(now))
		}
	}
}

// Left returns what this node leaves in scopes for the next lock holder: what it has seen, joined with what earlier
// holders left. It may be called at any time, and waits for the loop.
func (r *Replica) Left(scopes []locking.Scope) []locking.Left {
	var seen merkle.Vector
	if err := r.loop.Do(r.ctx, func() { seen = r.catalog.SeenOrMade().Join(r.owed) }); err != nil {
		seen = nil // unknown
	}
	version := merkle.EncodeVector(seen)
	if len(version) > locking.MaxVersion || len(scopes)*len(version) > locking.MaxCommand/4 {
		version = nil
	}
	out := make([]locking.Left, 0, len(scopes))
	for _, s := range scopes {
		if s.Kind != locking.Name {
			out = append(out, locking.Left{Scope: s, Version: string(version)})
		}
	}
	return out
}

// AwaitNewest returns when the folder has the newest versions in s that reachable peers have. g is the grant of the
// lock on s.
func (r *Replica) AwaitNewest(ctx context.Context, s locking.Scope, g *locking.Grant) error {
	ctx, cancel := context.WithTimeout(ctx, contentTime)
	defer cancel()
	var b *barrier
	if err := r.loop.Do(ctx, func() { b = r.startBarrier(g, s) }); err != nil {
		return err
	}
	inside := func(path string) bool { return s.Covers(onePath(path)) }
	comes := func(path string) bool { return inside(path) && !r.at(path).first().undoesInVain() }
	return r.loop.Await(ctx, func() bool {
		r.hurry(inside)
		return b.passed() && !r.busyAt(arriving, comes)
	})
}

// AwaitPublished returns when all changes made in scopes so far are published.
func (r *Replica) AwaitPublished(ctx context.Context, scopes []locking.Scope) error {
	if err := r.watcher.Flush(ctx); err != nil {
		return err
	}
	inside := func(path string) bool { return inScopes(scopes, path) }
	return r.loop.Await(ctx, func() bool { return !r.busyAt(unsent, inside) })
}

// inScopes tells whether path lies in one of scopes.
func inScopes(scopes []locking.Scope, path string) bool {
	return slices.ContainsFunc(scopes, func(s locking.Scope) bool { return s.Covers(onePath(path)) })
}
