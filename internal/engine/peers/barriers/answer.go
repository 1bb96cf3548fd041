package barriers

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/locking"
	"resonate/syncproto"
)

// This file answers the barriers of peers. barriers.go describes the whole, and syncproto.Barrier explains the fields
// of the message, such as Asked, Only, Fence and Comes.

// A reply is a peer's barrier that this node has not answered yet. It records what the answer still waits for: see the
// steps at Set.Answer.
type reply struct {
	to   *session.Peer
	asks *syncproto.Barrier
	// on is this node's barrier for its other peers, which has to pass before paths is filled. If there is no forwarded
	// barrier, the one of the field fence takes this place. It is nil once paths is filled.
	on    *Barrier
	fence *Barrier // the barrier that finds the absent peers, and closes their sessions
	// paths are the paths whose incoming versions this node has yet to apply, so that it can announce them to the
	// asker.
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

// Answer handles the barrier m of the peer p. p may hear of other nodes' versions only through this node, so the answer
// takes up to three steps:
//
//  1. This node asks its other peers. If m.Asked is not empty, it forwards the barrier to the peers that are not listed
//     there. With m.Fence, it also probes all peers but p, and disconnects those that stay silent, because one of them
//     may be the last lock holder. With m.NewEntries, it waits until its own new entries in m's scope are published.
//  2. It waits until it has applied the incoming versions in m's scope that p may get only from this node.
//  3. It queues the answer behind the announcements for p.
//
// If the first two steps have nothing to wait for, or too many replies are pending, Answer goes straight to the third.
// Otherwise it tells p that the answer will follow (Comes), and SendReplies finishes the steps in later turns.
func (bs *Set) Answer(p *session.Peer, m *syncproto.Barrier) {
	// p repeats a barrier while it waits for the answer.
	if slices.ContainsFunc(bs.replies, func(a *reply) bool { return a.to == p && a.asks.ID == m.ID }) {
		bs.host.Send(p, &syncproto.Barrier{ID: m.ID, Comes: true})
		return
	}
	a := &reply{to: p, asks: m, since: time.Now()}
	// Step 1: ask the other peers.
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
		// Nothing was forwarded, so step 2 begins when the probe for silent peers, if any, has passed.
		a.on, a.fence = a.fence, nil
	}
	if a.on == nil {
		// No peer has to answer first, so step 2 begins now.
		a.paths = bs.host.ToRelay(a.to, a.asks)
	}
	if a.on == nil && len(a.paths) == 0 && !m.NewEntries || len(bs.replies) >= session.MaxUnanswered {
		bs.host.SendPassed(p, m)
		return
	}
	bs.replies = append(bs.replies, a)
	bs.host.Send(p, &syncproto.Barrier{ID: m.ID, Comes: true})
}

// SendReplies continues the steps of Answer for the pending barriers of peers, and answers those that wait for nothing
// any more. It drops those whose sessions have ended. It runs at the end of a turn.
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
