package replica

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"resonate/folder"
	"resonate/locking"
	"resonate/merkle"
	"resonate/replica/internal/barriers"
	"resonate/replica/internal/loop"
	"resonate/replica/internal/mountlock"
	"resonate/syncproto"
)

// This file connects package barriers to the sessions and to the incoming versions.

// awaitStep is the interval at which a waiting step is tried again.
const awaitStep = loop.PollInterval

// handleBarrier answers a peer's barrier, or handles the peer's answer to one.
func (r *Replica) handleBarrier(p *peer, m *syncproto.Barrier) {
	if m.Passed || m.Comes {
		r.barriers.TakeAnswer(lockPeer{r, p}, m)
		return
	}
	r.announcePuts() // the peer relies on having heard of all versions
	if r.mountLocks.HasLostLater(m) {
		r.sessions.Send(p, &syncproto.Barrier{ID: m.ID, Passed: true, Later: true})
		return
	}
	r.barriers.Answer(lockPeer{r, p}, m)
}

// A lockPeer is a session as barriers and lock requests need it.
type lockPeer struct {
	r *Replica
	p *peer
}

func (l lockPeer) ID() merkle.NodeID          { return l.p.ID }
func (l lockPeer) RTT() time.Duration         { return l.p.Link.RTT() }
func (l lockPeer) Silence() *barriers.Silence { return &l.p.Silence }
func (l lockPeer) Compared() bool             { return l.p.Compared }
func (l lockPeer) Send(m syncproto.Message)   { l.r.sessions.Send(l.p, m) }
func (l lockPeer) SendPassed(id uint64)       { l.p.QueuePassed(id) }
func (l lockPeer) Close(cause error)          { l.p.Close(cause) }

func (l lockPeer) Compare() bool {
	if l.p.Indirect && !l.p.Compared {
		l.r.sessions.StartDiff(l.p)
	}
	return l.p.Comparing()
}

// lockPeers converts sessions for package barriers.
func lockPeers(r *Replica, peers iter.Seq[*peer]) (list []barriers.Peer) {
	for p := range peers {
		list = append(list, lockPeer{r, p})
	}
	return list
}

// A barriersHost is a replica as package barriers needs it.
type barriersHost struct{ r *Replica }

func (h barriersHost) Peers() []barriers.Peer { return lockPeers(h.r, maps.Values(h.r.peers)) }
func (h barriersHost) Expect()                { h.r.mountLocks.ExpectVersions() }

func (h barriersHost) Peer(id merkle.NodeID) barriers.Peer {
	if p := h.r.peers[id]; p != nil {
		return lockPeer{h.r, p}
	}
	return nil
}

func (h barriersHost) Relays(to barriers.Peer, path string) bool {
	return h.r.announcedByOthers(to.(lockPeer).p, path) && h.r.comesNow(path)
}

func (h barriersHost) ToRelay(to barriers.Peer, m *syncproto.Barrier) (paths []string) {
	r, p := h.r, to.(lockPeer).p
	if in := r.carrier(m.Path); in != nil && r.announcedByOthers(p, in.path) {
		paths = []string{in.path}
	}
	if !m.Below {
		if r.announcedByOthers(p, m.Path) {
			paths = append(paths, m.Path)
		}
		return paths
	}
	covers := folder.Below(m.Path)
	for path := range r.paths.with(inbound) {
		if covers(path) && r.announcedByOthers(p, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// announcedByOthers reports whether path has an incoming version that only peers other than p have announced.
func (r *Replica) announcedByOthers(p *peer, path string) bool {
	return slices.ContainsFunc(r.at(path).incoming, func(in *incoming) bool {
		return len(in.from) > 0 && !slices.Contains(in.from, p) || in.bundle != nil && !slices.Contains(in.bundle.from, p)
	})
}

// comesNow reports whether the incoming version at path arrives by itself. A version that waits for anything else may
// be waiting for the asker's own lock.
func (r *Replica) comesNow(path string) bool {
	p := r.at(path)
	in := p.first()
	return in != nil && (in.fetching || in.packed() || in.viaRelay || p.is(beingRead)) && !p.is(changedHere|onHold|unsteady)
}

// Left returns what this node leaves in scopes for the next lock holder: what it has seen, joined with what earlier
// holders left. It may be called at any time, and waits for the loop.
func (r *Replica) Left(scopes []locking.Scope) []locking.Left {
	var seen merkle.Vector
	if err := r.loop.Do(r.ctx, func() { seen = r.catalog.SeenOrMade().Join(r.barriers.Owed()) }); err != nil {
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

// AwaitNewest returns when the folder has the newest versions in s that reachable peers have. g is the grant for s.
func (r *Replica) AwaitNewest(ctx context.Context, s locking.Scope, g *locking.Grant) error {
	ctx, cancel := context.WithTimeout(ctx, barriers.ContentTime)
	defer cancel()
	var b *barriers.Barrier
	if err := r.loop.Do(ctx, func() { b = r.mountLocks.StartBarrier(g, s) }); err != nil {
		return err
	}
	inside := func(path string) bool { return s.Covers(onePath(path)) }
	comes := func(path string) bool { return inside(path) && !r.at(path).first().undoHasNoSource() }
	return r.loop.Await(ctx, func() bool {
		r.hurry(inside)
		return b.Passed() && !r.busyAt(arriving, comes)
	})
}

// AwaitPublished returns when all changes made in scopes so far are published.
func (r *Replica) AwaitPublished(ctx context.Context, scopes []locking.Scope) error {
	if err := r.watcher.Flush(ctx); err != nil {
		return err
	}
	inside := func(path string) bool { return mountlock.InScopes(scopes, path) }
	return r.loop.Await(ctx, func() bool { return !r.busyAt(unsent, inside) })
}
