package barriers

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

const (
	ProbeAfter = 200 * time.Millisecond  // a request that takes longer has the nodes that it waits for probed
	SilentTime = 2500 * time.Millisecond // without an answer, a node counts as absent. An election is over by then
)

// A Silence measures how long a peer has owed an answer and sent nothing at all. TCP may take half a minute to notice a
// dead connection. Reset it to zero with each message from the peer.
type Silence struct {
	since  time.Time // zero: the peer has sent a message since it was last asked
	shared bool      // the other peers were asked to probe it, too
}

// Asked notes that the peer was sent something that it answers at once.
func (s *Silence) Asked(now time.Time) {
	if s.since.IsZero() {
		s.since = now
	}
}

// Waiting reports whether the peer owes an answer.
func (s Silence) Waiting() bool { return !s.since.IsZero() }

// Left returns the time left until the peer counts as absent, if it stays silent.
func (s Silence) Left(now time.Time) time.Duration {
	if s.since.IsZero() {
		return SilentTime
	}
	return SilentTime - now.Sub(s.since)
}

// Absent reports whether the peer has been silent for so long that nothing waits for it any more.
func (s Silence) Absent(now time.Time) bool { return s.Left(now) <= 0 }

// watchSilence makes the loop check again when p counts as absent. If p is late, the other peers are sent a barrier
// that they forward to p. So all nodes find out at the same time, and not one after the other.
func (bs *Set) watchSilence(p Peer, now time.Time) {
	s := p.Silence()
	bs.loop.WakeIn(s.Left(now))
	if s.since.IsZero() || s.shared || len(bs.host.Peers()) > syncproto.MaxAsked {
		return
	}
	if early := ProbeAfter + 2*p.RTT() - now.Sub(s.since); early > 0 {
		bs.loop.WakeIn(early)
		return
	}
	s.shared = true
	var others []merkle.NodeID
	for _, o := range bs.host.Peers() {
		if o.ID() != p.ID() {
			others = append(others, o.ID())
		}
	}
	bs.lastID++
	ask := &syncproto.Barrier{ID: bs.lastID, Asked: append(slices.Clone(others), bs.self)}
	for _, id := range others {
		bs.host.Peer(id).Send(ask)
	}
}
