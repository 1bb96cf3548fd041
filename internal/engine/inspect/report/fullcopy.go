package report

import (
	"context"
	"slices"

	"resonate/internal/control"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/loop"
	"resonate/merkle"
)

// FullCopies finds out whether a peer stores all that this node keeps. Counts answer that, unless all nodes leave files
// out: those may be the same files, or different halves. Then a status has the peers asked, once for each state of the
// folder. It belongs to the replica's loop.
type FullCopies struct {
	Loop  *loop.Loop
	Peers map[merkle.NodeID]*session.Peer
	// Ask asks a peer, and reports whether it has answered. It runs in a worker.
	Ask func(context.Context, *session.Peer) (full, answered bool)

	last map[string]*copyCheck // by ID
}

type copyCheck struct {
	of                     copyState
	asking, answered, full bool
}

// A copyState is what an answer depends on.
type copyState struct {
	peer        *session.Peer
	content     string
	here, there int // files that are not stored
}

// AddTo sets Partial for the peers in a status that have not confirmed a full copy, and asks them if that is due.
func (f *FullCopies) AddTo(s *control.Status) {
	mayStoreAll := func(p control.Peer) bool { return p.NotStored == 0 && !p.Witness && p.State != "self" }
	if s.State != "in sync" || slices.ContainsFunc(s.Peers, mayStoreAll) {
		return
	}
	last := f.last
	f.last = make(map[string]*copyCheck)
	for i, p := range s.Peers {
		id, _ := merkle.ParseNodeID(p.ID) // without one it has no session
		if f.Peers[id] == nil || p.Witness || p.NotStored > s.NotStored {
			continue
		}
		now, c := copyState{f.Peers[id], s.Roots.Content, s.NotStored, p.NotStored}, last[p.ID]
		if c.isDue(now) {
			c = f.begin(now)
		}
		f.last[p.ID], s.Peers[i].Partial = c, !c.full
	}
}

func (c *copyCheck) isDue(now copyState) bool {
	return c == nil || !c.asking && (c.of != now || !c.answered)
}

func (f *FullCopies) begin(of copyState) *copyCheck {
	c := &copyCheck{of: of, asking: true}
	f.Loop.Go(func() {
		full, answered := f.Ask(f.Loop.Context(), of.peer)
		f.Loop.Post(func() { c.asking, c.answered, c.full = false, answered, full })
	})
	return c
}

// Settled reports whether no question is open.
func (f *FullCopies) Settled() bool {
	for _, c := range f.last {
		if c.asking {
			return false
		}
	}
	return true
}
