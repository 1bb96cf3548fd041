package replica

import (
	"context"
	"slices"
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/folder"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/timers"
	"resonate/syncproto"
)

// The next holder of a lock must start from the previous holder's last version. So a node that releases a lock leaves a
// vector of what it has seen. If the next holder lacks any of that, it sends its peers a barrier: a request to answer
// when they have announced all that they have. Package barriers has the protocol. This file computes the vector,
// answers peers' barriers, and waits for the versions after a lock is granted.

// handleBarrier answers a peer's barrier, or handles the peer's answer to one.
func (r *Replica) handleBarrier(p *peer, m *syncproto.Barrier) {
	if m.Passed || m.Comes {
		r.barriers.TakeAnswer(p, m)
		r.syncCheck.TakeAnswer(p, m)
		return
	}
	if m.Confirm {
		r.syncCheck.Answer(p, m)
		return
	}
	r.publisher.announcePuts() // the peer relies on having heard of all versions
	if r.mountLocks.HasLostLater(m) {
		r.sessions.Send(p, &syncproto.Barrier{ID: m.ID, Passed: true, Later: true})
		return
	}
	r.barriers.Answer(p, m)
}

// A barriersHost implements barriers.Host.
type barriersHost struct{ r *Replica }

func (h barriersHost) Send(to *peer, m syncproto.Message)        { h.r.sessions.Send(to, m) }
func (h barriersHost) SendPassed(to *peer, m *syncproto.Barrier) { to.QueuePassed(m) }
func (h barriersHost) StartDiff(p *peer)                         { h.r.sessions.StartDiff(p) }
func (h barriersHost) Expect()                                   { h.r.mountLocks.ExpectVersions() }

func (h barriersHost) HasUnpublished(path string, at time.Time) bool {
	return listNewEntries(h.r.ledger).before(path, at) != ""
}

func (h barriersHost) Relays(to *peer, path string) bool {
	return h.r.paths.announcedByOthers(to, path) && h.r.paths.isInFlight(path)
}

// ToRelay returns the paths in the barrier's scope that have an incoming version which p has not announced. p may get
// these only through this node, so the answer waits for them.
func (h barriersHost) ToRelay(p *peer, m *syncproto.Barrier) (paths []string) {
	r := h.r
	if in := r.paths.carrier(m.Path); in != nil && r.paths.announcedByOthers(p, in.path) {
		paths = []string{in.path}
	}
	if !m.Below {
		if r.paths.announcedByOthers(p, m.Path) {
			paths = append(paths, m.Path)
		}
		return paths
	}
	covers := folder.Below(m.Path)
	for path := range r.paths.with(inbound) {
		if covers(path) && r.paths.announcedByOthers(p, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// beforeRecall is called before this node gives up a delegated lock. The watcher delays the events of a file that is
// saved again and again, so the newest save may be unpublished. beforeRecall returns a function that publishes such
// saves in scopes for the next holder, or nil if there are none.
func (r *Replica) beforeRecall(scopes []locking.Scope) func(context.Context) {
	inside := inScopes(scopes...)
	paths := slices.DeleteFunc(r.events.Pausing(), func(path string) bool { return !inside(path) })
	if len(paths) == 0 {
		return nil
	}
	return func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, writerTimeout) // a save that takes longer is rebased later
		defer cancel()
		_ = r.events.Sync(ctx)
		_ = r.inspector.awaitWith(ctx, &waiter{covers: folder.Below(paths...), upTo: stagePublished, found: true})
	}
}

// left returns the vector of stamps that this node leaves with the locks of scopes, so that their next holder knows
// which versions it must have. That is what this node has seen, joined with what earlier holders left. An empty version
// means that the vector is unknown or too large. It waits for the loop, so the loop must not call it.
func (r *Replica) left(scopes []locking.Scope) []locking.LastVersion {
	var seen merkle.Vector
	err := r.loop.Do(r.ctx, func() {
		seen = r.catalog.SeenOrMade().Join(r.barriers.Owed())
		if r.owesNotices() { // the next holder then asks by a barrier, and the notices precede the answer
			seen = seen.With(r.self, r.catalog.Stamps.Last()+1)
		}
	})
	if err != nil {
		seen = nil // unknown
	}
	version := merkle.EncodeVector(seen)
	if len(version) > locking.MaxVersion || len(scopes)*len(version) > locking.MaxCommand/4 {
		version = nil
	}
	out := make([]locking.LastVersion, 0, len(scopes))
	for _, s := range scopes {
		if s.Kind != locking.Name {
			out = append(out, locking.LastVersion{Scope: s, Version: string(version)})
		}
	}
	return out
}

// AwaitNewest returns when the folder has the newest versions in s that reachable peers have. g is the grant of the
// lock on s. It times out only if no such version is being transferred for barriers.ContentTime.
func (r *Replica) AwaitNewest(ctx context.Context, s locking.Scope, g *locking.Grant) error {
	ctx, cancel := timers.WithIdleTimeout(ctx, barriers.ContentTime)
	defer cancel()
	var b *barriers.Barrier
	err := r.loop.DoFirst(ctx, func() {
		b = r.mountLocks.StartBarrier(g, s, true)
		b.Persist()
	})
	if err != nil {
		return err
	}
	inside := inScopes(s)
	comes := func(path string) bool {
		return inside(path) && !r.at(path).first().undoHasNoSource() && !r.applier.staysInUse(path)
	}
	flows := func(in *incoming) bool { return in.inProgress() && r.at(in.path).coveredBy(inside) }
	return r.loop.AwaitFirst(ctx, func() bool {
		if r.backlog.prioritize(inside); !b.Passed() || r.paths.anyIncoming(flows) {
			timers.ResetIdle(ctx)
		}
		return b.Passed() && !r.backlog.busyAt(arriving, comes)
	})
}
