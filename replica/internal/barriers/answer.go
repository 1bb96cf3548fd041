package barriers

import (
	"slices"

	"resonate/locking"
	"resonate/syncproto"
)

// A reply is a peer's barrier that awaits its answer. This node answers when its other peers have announced everything,
// and their versions of paths have arrived.
type reply struct {
	to    Peer
	asks  *syncproto.Barrier
	on    *Barrier // the barrier for the other peers; nil: it has passed
	fence *Barrier // the one that finds the absent peers
	paths []string
}

// Answer answers p's barrier: at once, or when the versions that other peers announced are in place here.
func (bs *Set) Answer(p Peer, m *syncproto.Barrier) {
	a := &reply{to: p, asks: m}
	if m.Fence && len(bs.replies) < MaxUnanswered {
		others := slices.DeleteFunc(bs.host.Peers(), func(o Peer) bool { return o == p })
		a.fence = bs.begin(Barrier{hasty: true, fence: true}, others...)
	}
	if len(m.Asked) > 0 && len(bs.replies) < MaxUnanswered {
		about := locking.Scope{Kind: locking.OnePath, Path: m.Path}
		if m.Below {
			about.Kind = locking.Tree
		}
		a.on = bs.askOn(Barrier{about: about, passOn: m.Fence}, m.Asked)
	}
	if a.on == nil {
		a.on, a.fence = a.fence, nil
	}
	if a.on == nil {
		a.paths = bs.host.ToRelay(a.to, a.asks)
	}
	if a.on == nil && len(a.paths) == 0 || len(bs.replies) >= MaxUnanswered {
		p.SendPassed(m.ID)
		return
	}
	bs.replies = append(bs.replies, a)
	p.Send(&syncproto.Barrier{ID: m.ID, Comes: true})
}

// SendReplies answers the peers' barriers that wait for nothing any more. It runs at the end of a turn.
func (bs *Set) SendReplies() {
	bs.replies = slices.DeleteFunc(bs.replies, func(a *reply) bool {
		if !a.on.Passed() || !a.fence.Passed() {
			return bs.host.Peer(a.to.ID()) != a.to
		}
		if a.on != nil {
			a.on, a.paths = nil, bs.host.ToRelay(a.to, a.asks)
		}
		for len(a.paths) > 0 && !bs.host.Relays(a.to, a.paths[0]) {
			a.paths = a.paths[1:]
		}
		if len(a.paths) == 0 {
			a.to.SendPassed(a.asks.ID)
		}
		return len(a.paths) == 0 || bs.host.Peer(a.to.ID()) != a.to
	})
}
