package replica

import (
	"context"
	"maps"
	"slices"
	"time"

	"resonate/folder"
	"resonate/locking"
	"resonate/merkle"
	"resonate/syncproto"
)

// A lock brings the newest version. Who lets one go leaves behind what it has seen; who gets one next, and has not seen all of that,
// asks each peer to say when it has announced all that it has agreed. Announcements go in order, so that by then every version that a peer
// had is known here. A peer that does not answer is not waited for long: what it has is met later, as versions meet.

const (
	newestTime  = 3 * time.Second // how long peers are waited for
	contentTime = time.Minute     // and what they have told to come in, by who locks a path
	maxBarriers = 256             // of one peer that are not answered
	awaitStep   = 5 * time.Millisecond
)

// knowing is the loop's state of what peers are asked to tell.
type knowing struct {
	barriers    map[uint64]*barrier
	lastBarrier uint64     // the last one's ID
	passing     []*passing // of peers
	lingered    settling
	expected    []*awaited
	owed        merkle.Vector // what those have left who had a lock: who has the newest has seen it
}

// A barrier is passed when all peers have said that what they knew when it was begun has been told.
type barrier struct {
	id       uint64
	silent   map[*peer]bool  // who has not said so; true: it was asked
	answered []merkle.NodeID // who has said so
	since    time.Time
	until    time.Time
	about    locking.Scope   // what is on its way to them there is to have been told, too: this node may hear of it through them alone; zero: nothing
	asked    []merkle.NodeID // who is asked, so that nobody asks them again on the way; nil: peers answer for themselves alone
}

func (b *barrier) passed() bool { return b == nil || len(b.silent) == 0 }

// startBarrier has the peers tell all they know, and of what lies in about also what they are to have soon, unless what was left where g was granted is
// here.
func (r *Replica) startBarrier(g *locking.Grant, about locking.Scope) *barrier {
	missing := g.Unknown
	for _, l := range g.Left {
		v, err := merkle.DecodeVector([]byte(l.Version))
		missing = missing || err != nil || !r.seen.Covers(v)
		r.owed = r.owed.Join(v)
	}
	if !missing {
		return nil
	}
	return r.askOn(about, nil)
}

// askOn is askAll of those who are not among asked, who ask on in turn: who has left the newest may be connected with
// one of them alone.
func (r *Replica) askOn(about locking.Scope, asked []merkle.NodeID) *barrier {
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
	return r.beginBarrier(barrier{about: about, asked: asked}, peers...)
}

// askAll has the peers tell all they know, and of what lies in about also what they are to have soon; nil: there are none.
func (r *Replica) askAll(about locking.Scope) *barrier {
	return r.beginBarrier(barrier{about: about}, slices.Collect(maps.Values(r.peers))...)
}

// beginBarrier asks some peers what b says.
func (r *Replica) beginBarrier(b barrier, peers ...*peer) *barrier {
	if len(peers) == 0 {
		return nil
	}
	r.countLockRequests(0)
	r.lastBarrier++
	now := time.Now()
	b.id, b.silent, b.since, b.until = r.lastBarrier, make(map[*peer]bool), now, now.Add(newestTime)
	if r.barriers == nil {
		r.barriers = make(map[uint64]*barrier)
	}
	r.barriers[b.id] = &b
	for _, p := range peers {
		if b.silent[p] = false; p.indirect && !p.compared {
			r.startDiff(p)
		}
	}
	r.askCompared(&b)
	r.wakeIn(newestTime)
	return &b
}

// askCompared asks those who have not been: when it is known of a peer what it had when its session began, and not before, for of that it tells
// nothing by itself.
func (r *Replica) askCompared(b *barrier) {
	for p, asked := range b.silent {
		if !asked && p.compared {
			b.silent[p] = true
			r.send(p, &syncproto.Barrier{ID: b.id, Path: b.about.Path, Below: b.about.Kind == locking.Tree, Asked: b.asked})
		}
	}
}

// handleBarrier answers a peer that asks to be told all, or takes in its answer.
func (r *Replica) handleBarrier(p *peer, m *syncproto.Barrier) {
	b := r.barriers[m.ID]
	switch {
	case !m.Passed && !m.Comes:
		r.answerBarrier(p, m)
	case b == nil || !b.silent[p]:
	case m.Comes:
		b.until = b.since.Add(contentTime)
	default:
		b.answered = append(b.answered, p.id)
		delete(b.silent, p)
	}
}

// A passing is a barrier of a peer that is to be answered when this node's other peers have told all, and nothing that
// they have told is on its way in any more at some paths.
type passing struct {
	to    *peer
	asks  *syncproto.Barrier
	on    *barrier // of the other peers; nil: they have told all
	paths []string
}

// answerBarrier answers p when all is told that it asks for: at once, or when that is in place here which others have told.
func (r *Replica) answerBarrier(p *peer, m *syncproto.Barrier) {
	r.tellPuts() // the peer counts on having heard of all
	a := &passing{to: p, asks: m}
	if len(m.Asked) > 0 && len(r.passing) < maxBarriers {
		about := locking.Scope{Kind: locking.OnePath, Path: m.Path}
		if m.Below {
			about.Kind = locking.Tree
		}
		a.on = r.askOn(about, m.Asked)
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

// pathsToRelay returns the paths that a is about at which something is on its way in that the asker may hear of through
// this node alone.
func (r *Replica) pathsToRelay(a *passing) (paths []string) {
	if !a.asks.Below {
		if r.toldByOthers(a.to, a.asks.Path) {
			paths = []string{a.asks.Path}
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

// toldByOthers tells whether a version of path is on its way in of which others than p have told.
func (r *Replica) toldByOthers(p *peer, path string) bool {
	return slices.ContainsFunc(r.at(path).incoming, func(in *incoming) bool { return len(in.from) > 0 && !slices.Contains(in.from, p) })
}

// comesNow tells whether what is on its way in at path comes by itself. What waits for anything else may wait for the very lock that the asker has.
func (r *Replica) comesNow(path string) bool {
	queue := r.at(path).incoming
	return len(queue) > 0 && (queue[0].fetching || queue[0].packed() || queue[0].detour) && !r.at(path).is(unpublished)
}

// passBarriers answers those for which nothing is waited for any more, when all that could go on in this turn has.
func (r *Replica) passBarriers() {
	r.passing = slices.DeleteFunc(r.passing, func(a *passing) bool {
		if !a.on.passed() {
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

// tendBarriers gives up on who has gone or takes too long.
func (r *Replica) tendBarriers(now time.Time) {
	for id, b := range r.barriers {
		for p := range b.silent {
			if r.peers[p.id] != p || !now.Before(b.until) {
				delete(b.silent, p)
			}
		}
		r.askCompared(b)
		if b.passed() {
			delete(r.barriers, id)
		} else {
			r.wakeIn(b.until.Sub(now))
		}
	}
}

// Left returns what this node leaves behind in scopes for the next holder: how far it has seen, joined with what the holders before it have left. It may
// be called at any time, and waits for the loop.
func (r *Replica) Left(scopes []locking.Scope) []locking.Left {
	var seen merkle.Vector
	if err := r.do(r.ctx, func() { seen = r.seen.Join(r.owed) }); err != nil {
		seen = nil // nobody can say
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

// AwaitNewest returns when the newest version of what lies in s, and was granted with g, is in the folder, as far as peers have it and can be reached.
func (r *Replica) AwaitNewest(ctx context.Context, s locking.Scope, g *locking.Grant) error {
	ctx, cancel := context.WithTimeout(ctx, contentTime)
	defer cancel()
	var b *barrier
	if err := r.do(ctx, func() { b = r.startBarrier(g, s) }); err != nil {
		return err
	}
	inside := func(path string) bool { return s.Covers(onePath(path)) }
	return r.await(ctx, func() bool {
		r.hurry(inside)
		return b.passed() && !r.busyAt(arriving, inside)
	})
}

// AwaitPublished returns when all that was changed in scopes so far is let out.
func (r *Replica) AwaitPublished(ctx context.Context, scopes []locking.Scope) error {
	if err := r.watcher.Flush(ctx); err != nil {
		return err
	}
	inside := func(path string) bool { return inScopes(scopes, path) }
	return r.await(ctx, func() bool { return !r.busyAt(unsent, inside) })
}

// inScopes tells whether path lies in one of scopes.
func inScopes(scopes []locking.Scope, path string) bool {
	return slices.ContainsFunc(scopes, func(s locking.Scope) bool { return s.Covers(onePath(path)) })
}

// An awaited is something that somebody waits for.
type awaited struct {
	cond func() bool
	held chan struct{} // closed when it holds
}

// await returns when cond holds, which the loop finds out after each turn.
func (r *Replica) await(ctx context.Context, cond func() bool) error {
	a := &awaited{cond, make(chan struct{})}
	if err := r.do(ctx, func() { r.expected = append(r.expected, a) }); err != nil {
		return err
	}
	select {
	case <-a.held:
		return nil
	case <-r.ended:
		return ErrStopped
	case <-ctx.Done():
		_ = r.do(context.WithoutCancel(ctx), func() {
			r.expected = slices.DeleteFunc(r.expected, func(o *awaited) bool { return o == a })
		})
		return context.Cause(ctx)
	}
}

// answerAwaited lets those go who wait for what holds by now.
func (r *Replica) answerAwaited() {
	r.expected = slices.DeleteFunc(r.expected, func(a *awaited) bool {
		if !a.cond() {
			r.wakeIn(awaitStep) // for what ends with time
			return false
		}
		close(a.held)
		return true
	})
}
