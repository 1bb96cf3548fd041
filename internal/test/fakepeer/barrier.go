package fakepeer

import (
	"testing"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/loop"
	"resonate/merkle"
	"resonate/syncproto"
)

// OpenBarrier returns a barrier that stays open until pass is called, and its set.
func OpenBarrier(t testing.TB) (set *barriers.Set, b *barriers.Barrier, pass func()) {
	p := &session.Peer{ID: merkle.NodeID{1}, Compared: true}
	set = barriers.New(merkle.NodeID{}, nil, loop.New(t.Context()), nil, silentHost{})
	b = set.Probe(p)
	return set, b, func() { set.TakeAnswer(p, &syncproto.Barrier{ID: b.ID(), Passed: true}) }
}

// A silentHost sends nothing.
type silentHost struct{ barriers.Host }

func (silentHost) Expect()                               {}
func (silentHost) Send(*session.Peer, syncproto.Message) {}
