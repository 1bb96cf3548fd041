package replica

import (
	"testing"

	"resonate/internal/engine/peers/session"
	"resonate/locking"
	"resonate/syncproto"
)

// A node gets a lock whose previous holder it is not connected to. The node between them must have all of that holder's
// versions before it answers the barrier.
func TestBarrierIsRelayedThroughAThirdNode(t *testing.T) {
	t.Parallel()
	hub, last, next := startNode(t, "hub", tree{"f": "f"}), startNode(t, "last", nil), startNode(t, "next", nil)
	connect(hub, last)
	connect(hub, next)
	holds(t, hub.tree(), hub, last, next)
	came := make(chan error, 1)
	last.inLoop(func(*Replica) { // and so it answers nothing
		go func() { came <- next.replica().AwaitNewest(t.Context(), onePath("f"), &locking.Grant{Unknown: true}) }()
		until(t, "the hub asks who had the lock, or has answered", func() (asks bool) {
			hub.inLoop(func(r *Replica) { asks = r.barriers.Len() > 0 })
			return asks || len(came) > 0
		})
		if len(came) > 0 {
			t.Error("all is reported, though who had the lock before was not asked")
		}
	})
	if err := <-came; err != nil {
		t.Error(err)
	}
}

// A peer sends barriers much faster than they can be answered, as when scripts take locks during a large sync.
func TestSessionSurvivesManyPendingBarriers(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "f"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, a.tree(), a, b)
	a.inLoop(func(r *Replica) {
		p := r.peers[b.replica().Node()]
		for i := range uint64(2 * session.MaxUnanswered) { // all of them in one turn
			if err := r.sessions.Handle(p, &syncproto.Barrier{ID: 1000 + i}); err != nil {
				t.Errorf("after %d: %v", i, err)
				break
			}
		}
		if p.Queued() > session.MaxUnanswered {
			t.Errorf("%d answers wait to be sent", p.Queued())
		}
	})
	b.write("g", "g")
	holds(t, tree{"f": "f", "g": "g"}, a, b)
	a.inLoop(func(r *Replica) {
		if p := r.peers[b.replica().Node()]; p == nil || p.Queued() != 0 {
			t.Errorf("afterwards: %+v", p)
		}
	})
}
