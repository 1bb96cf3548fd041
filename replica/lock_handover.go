package replica

import (
	"context"
	"time"

	"resonate/locking"
	"resonate/locking/desk"
	"resonate/merkle"
)

// ForDesk fills in what the locks need to know of a replica: Leave, Members and CatchUp.
func ForDesk(r *Replica, c desk.Config) desk.Config {
	c.Leave = r.Left
	c.Members = func() (ids []locking.NodeID) {
		for _, m := range r.Members().List() {
			if !m.Forgotten {
				ids = append(ids, locking.NodeID(m.ID))
			}
		}
		return ids
	}
	c.CatchUp = func(ctx context.Context, id locking.NodeID) bool {
		return awaitPeer(ctx, r, merkle.NodeID(id)) == nil || !r.files.EverUsed()
	}
	return c
}

// awaitPeer returns when a peer has all that this node has published.
func awaitPeer(ctx context.Context, r *Replica, id merkle.NodeID) error {
	since := time.Now()
	return r.loop.Await(ctx, func() bool {
		p := r.peers[id]
		if p == nil {
			return false
		}
		r.sessions.FlushHeld(p)
		r.sessions.Pump(p)
		return r.delivery.Has(p, "", since)
	})
}
