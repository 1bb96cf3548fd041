package barriers

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/locking"
	"resonate/syncproto"
)

// This file answers the barriers of peers. barriers.go describes the whole.

// A reply is a peer's barrier that this node has not answered yet. The asker may hear of other nodes' versions only
// through this node. So the answer waits until the other peers have answered a barrier of this node, and their versions
// of paths have arrived.
type reply struct {
	to    *session.Peer
	asks  *syncproto.Barrier
	on    *Barrier // the barrier for the other peers; nil: it has passed
	fence *Barrier // the barrier that finds the absent peers, and closes their sessions
	paths []string
	since time.Time
}

// awaitsNewEntries reports whether a reply has to wait for local changes to be published. The wait ends after
// ContentTime, because those changes may need a lock that the asker holds, which would be a deadlock.
func (bs *Set) awaitsNewEntries(a *reply) bool {
	left := ContentTime - time.Since(a.since)
	if !a.asks.NewEntries || left <= 0 || !bs.host.HasUnpublished(a.asks.Path, a.since) {
		return false
	}
	bs.loop.WakeIn(left)
	return true
}

// Answer answers p's barrier: at once, or when the versions that other peers announced are in place here.
func (bs *Set) Answer(p *session.Peer, m *syncproto.Barrier) {
	if slices.ContainsFunc(bs.replies, func(a *reply) bool { return a.to == p && a.asks.ID == m.ID }) {
		bs.host.Send(p, &syncproto.Barrier{ID: m.ID, Comes: true})
		return
	}
	a := &reply{to: p, asks: m, since: time.Now()}
	if m.Fence && len(bs.replies) < session.MaxUnanswered {
		a.fence = bs.begin(Barrier{skipAbsent: true, fence: true}, bs.except(p.ID)...)
	}
	if len(m.Asked) > 0 && len(bs.replies) < session.MaxUnanswered {
		about := locking.Scope{Kind: locking.OnePath, Path: m.Path}
		if m.Below {
			about.Kind = locking.Tree
		}
		a.on = bs.askAndForward(Barrier{about: about, only: m.Only, passOn: m.Fence}, m.Asked)
	}
	if a.on == nil {
		a.on, a.fence = a.fence, nil
	}
	if a.on == nil {
		a.paths = bs.host.ToRelay(a.to, a.asks)
	}
	if a.on == nil && len(a.paths) == 0 && !m.NewEntries || len(bs.replies) >= session.MaxUnanswered {
		bs.host.SendPassed(p, m)
		return
	}
	bs.replies = append(bs.replies, a)
	bs.host.Send(p, &syncproto.Barrier{ID: m.ID, Comes: true})
}

// SendReplies answers the peers' barriers that wait for nothing any more. It runs at the end of a turn.
func (bs *Set) SendReplies() {
	bs.replies = slices.DeleteFunc(bs.replies, func(a *reply) bool {
		if !a.on.Passed() || !a.fence.Passed() || bs.awaitsNewEntries(a) {
			return bs.peers[a.to.ID] != a.to
		}
		if a.on != nil {
			a.on, a.paths = nil, bs.host.ToRelay(a.to, a.asks)
		}
		for len(a.paths) > 0 && !bs.host.Relays(a.to, a.paths[0]) {
			a.paths = a.paths[1:]
		}
		if len(a.paths) == 0 {
			bs.host.SendPassed(a.to, a.asks)
		}
		return len(a.paths) == 0 || bs.peers[a.to.ID] != a.to
	})
}
